"""Writes the model card of an exported agent: its environment, evaluation, settings and licence.

The format is that of the Hugging Face Hub: Markdown with YAML front matter.
"""

import re
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

import yaml

from muzero.config.algorithms import algorithm_of
from muzero.config.downloaded import ALLOW_VARIABLE, needed_permissions
from muzero.config.schema import Config
from muzero.config.store import history, load_config, plain_settings
from muzero.envs.named_objects import is_anonymous
from muzero.metrics.file import Row, iterate_rows
from muzero.report.dynamics import ModelMatch, changes_of, described_use
from muzero.report.results import result_tables

CARD = "README.md"
_MARKUP = re.compile(
    r"[\\`*<>&|~#$@]"
    r"|\](?=[(\[:])"  # brackets form a link only with a target; intervals also use them
    r"|(?<![^\W_])_|_(?![^\W_])"  # inside a word, an underscore does not start emphasis
    r"|:(?=//)|(?<=www)\."  # bare URLs become links
    r"|^[-+](?= )|(?<=\d)[.)](?= )"  # list markers
)


def make_card(run_dir: Path, learner_step: int, *, licence: str) -> str:
    """Returns the model card of a checkpoint, with its evaluation results from training."""
    config = load_config(run_dir)
    name, licence = _one_line(config.env.name), _one_line(licence)
    metadata = {
        "license": licence,
        "library_name": "muzero-trainer",
        "pipeline_tag": "reinforcement-learning",
        "tags": ["reinforcement-learning", "muzero", name],
    }
    row = _evaluation(run_dir, learner_step)
    strength = list(_strength(row, config)) if row else _NOT_EVALUATED.splitlines()
    return "\n".join(
        [
            "---",
            yaml.safe_dump(metadata, sort_keys=False, width=sys.maxsize).rstrip("\n"),
            "---",
            f"# {_escaped(name)}",
            "",
            f"This agent was trained with muzero-trainer for {learner_step:,} learner steps. "
            f"Its network type is {_escaped(config.network.kind)}, and it plays with "
            f"{_simulations(config)} simulations per move.",
            "",
            "```",
            "muzero-play run=DIRECTORY web=true     # or run=hf://OWNER/NAME",
            "```",
            "",
            "```python",
            'agent = muzero.load_agent("DIRECTORY")',
            "agent.choose(observation, info)",
            "```",
            "",
            *_dynamics(run_dir, learner_step),
            *_requirements(config),
            "## Strength",
            "",
            *strength,
            "",
            "## Settings",
            "",
            *_settings(run_dir),
            "",
            "## Licence",
            "",
            f"{_escaped(licence)}, for the weights and this card.",
            "",
        ]
    )


_NOT_EVALUATED = """\
No evaluation of these weights was recorded. To evaluate them, run \
`muzero-evaluate run=DIRECTORY`."""


def _dynamics(run_dir: Path, learner_step: int) -> Iterator[str]:
    """Yields a section on what the search has used, for a run that may switch."""
    if not (changes := changes_of(run_dir, learner_step)):
        return
    yield from ("## The rules and the learned model", "", described_use(changes, learner_step), "")
    yield from (*(f"- {change}" for change in changes), "")
    if match := ModelMatch.of(run_dir, learner_step):
        yield from (str(match), "")
    if (match or changes[-1]).dynamics == "rules":
        yield (
            "The agent searches the rules if it gets the state of the game, as in "
            "`agent.choose(observation, info, env=env)`. Otherwise it searches its learned model, "
            "which is weaker."
        )
        yield ""


def _requirements(config: Config) -> Iterator[str]:
    """Yields a section on the custom code and the permissions that the agent needs, if any."""
    if not (permissions := needed_permissions(plain_settings(config))):
        return
    yield from ("## Requirements", "")
    named = {
        "network": getattr(config.network, "target", None),
        "environment": getattr(config.env, "factory", None)
        or getattr(config.env, "id", None)
        or getattr(config.env, "game", None),
    }
    for role, name in named.items():
        module, _, attribute = (name or "").rpartition(":")
        if name and (module == "__main__" or is_anonymous(name)):
            yield (
                f"The {role} {_escaped(attribute)} was defined in a notebook or script, and is not "
                "included. Before sharing the agent, move it to a module and put its module:name "
                "into `config.yaml`."
            )
            yield ""
        elif module in permissions:
            yield (
                f"The {role} {_escaped(attribute)} needs the module {_escaped(module)}, which is "
                "not included. Install it, or put it in the working directory."
            )
            yield ""
    yield "A downloaded agent uses custom code and file names only with your permission:"
    allowed = shlex.quote(_one_line(",".join(permissions)))
    yield from ("", "```", f"export {ALLOW_VARIABLE}={allowed}", "```", "")


def _evaluation(run_dir: Path, learner_step: int) -> Row | None:
    """Returns the newest log record that evaluates the weights of `learner_step`, or None."""
    found = None
    if (run_dir / "metrics.jsonl").is_file():
        for row in iterate_rows(run_dir / "metrics.jsonl"):
            if row.get("evaluation/learner_step") == learner_step and result_tables(row):
                found = row
    return found


def _strength(row: Row, config: Config) -> Iterator[str]:
    """Yields the lines of the result tables, followed by the evaluation conditions."""
    tables = result_tables(row)
    for header, rows in tables:
        for cells in (header, ["---"] * len(header), *rows):
            yield f"| {' | '.join(map(_escaped, cells))} |"
        yield ""
    if not algorithm_of(config).supports("search"):
        yield f"Evaluated during training, with sampled moves, on {config.evaluation.games} deals."
        return
    simulations = row.get("evaluation/simulations_per_move") or 0.0
    is_match = any("against" in header for header, _ in tables)
    noise = config.evaluation.noise_for(2 if is_match else 1)
    conditions = [
        "Evaluated during training",
        f"with noise of {noise:g}" if noise else "without noise",
        f"with {simulations:.0f} simulations per move",
    ]
    if is_match:
        openings = config.evaluation.max_opening_moves
        conditions.append(
            f"after openings of up to {openings} random moves, alternating which player starts. "
            "Brackets show 95% confidence intervals"
        )
    elif tables:
        conditions.append(f"over {config.evaluation.games} episodes")
    yield f"{', '.join(conditions)}."
    if "evaluation/optimal_move_rate" in row:
        optimal = row["evaluation/optimal_move_rate"] or 0.0
        yield f"The agent plays an optimal move in {optimal:.2%} of all positions of the game."


def _settings(run_dir: Path) -> Iterator[str]:
    if commands := history(run_dir):
        lines = list(map(_printable, commands))
        longest = max(map(len, re.findall("`+", " ".join(lines))), default=0)
        fence = "`" * max(3, longest + 1)  # only a fence at least as long ends the block
        yield from (fence, *lines, fence, "")
    yield "`config.yaml` lists all settings."


def _printable(text: str) -> str:
    return "".join(character if character.isprintable() else " " for character in text)


def _one_line(text: str) -> str:
    return " ".join(_printable(text).split())


def _escaped(text: str) -> str:
    """Returns Markdown that shows `text` literally, without markup, HTML or links."""
    return _MARKUP.sub(lambda found: f"&#{ord(found[0])};", _one_line(text))


def _simulations(config: Config) -> int:
    configured = config.evaluation.num_simulations
    return config.search.num_simulations if configured is None else configured
