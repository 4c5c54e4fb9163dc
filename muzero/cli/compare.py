"""`muzero-inspect runs=...`: measures the arms of an experiment, and writes their page."""

from collections.abc import Sequence
from pathlib import Path

from muzero.checkpoint import CheckpointError
from muzero.config.environments import OpenSpielConfig
from muzero.config.schema import Config
from muzero.config.store import ENV_ARGUMENTS
from muzero.envs.registry import make_game, make_spec, why_no_matches
from muzero.evaluation.progress import print_progress
from muzero.report.arms import Arm, ComparedRun, differing, group, listed
from muzero.report.comparison import Results, page, standings, verdicts
from muzero.runtime.assembly.devices import configure_torch
from muzero.runtime.periodic_evaluation.evaluator import objective
from muzero.runtime.tournament import Contestant, rate

_TASK = ("env.kind", "env.game", "env.id", "env.factory", "env.seats", *ENV_ARGUMENTS)


def compare(folders: Sequence[Path], to: Path, *, games: int, simulations: int) -> None:
    """Prints the verdict, and writes the page. Matches are kept in `matches`, next to the page."""
    arms = group([ComparedRun.of(folder) for folder in folders])
    to.parent.mkdir(parents=True, exist_ok=True)
    try:
        results = _results(arms, games=games, simulations=simulations, cache=to.parent / "matches")
    except (ValueError, CheckpointError) as error:
        # The curves need neither the checkpoints nor the user's modules.
        results = Results({}, [f"The runs were not ranked: {error}"])
    to.write_text(page(arms, results), encoding="utf-8", errors="surrogateescape")

    header, rows = standings(arms, results)
    widths = [max(map(len, column)) for column in zip(header, *rows, strict=True)]
    for row in (header, *rows) if rows else ():
        print("  ".join(map(str.ljust, row, widths, strict=True)).rstrip())
    print(*verdicts(arms, results), *results.notes, f"{len(folders)} runs: {to}", sep="\n")


def _results(arms: Sequence[Arm], *, games: int, simulations: int, cache: Path) -> Results:
    """Returns ratings if the runs can play each other, and otherwise their scores.

    Raises:
        ValueError: The runs have no common scale.
    """
    runs = [run for arm in arms for run in arm.runs]
    env = runs[0].config.env
    has_episodes = any("evaluation/score_mean" in run.history.newest for run in runs)
    has_matches = not (has_episodes or why_no_matches(env, make_spec(env)))
    tasks = [_task(x.config, has_matches=has_matches, has_episodes=has_episodes) for x in runs]
    if names := differing(tasks):
        raise ValueError(f"they differ in {listed(names)}, so their results are not comparable")
    if not has_matches:
        return _scores(runs)
    if games == 0:
        raise ValueError("games=0 plays no matches")

    configure_torch(1)
    entered: dict[str, list[Contestant]] = {}
    notes = []
    for arm in arms:
        for run in arm.runs:
            try:
                contestant = Contestant(run.folder, simulations)
            except ValueError as error:
                notes.append(f"One run was not rated: {error}")
            else:
                entered.setdefault(arm.name, []).append(contestant)
    if sum(map(len, entered.values())) < 2:
        raise ValueError("a match needs two runs with a checkpoint")
    results = rate(list(entered.values()), games=games, cache=cache, show=print_progress)
    return results._replace(notes=[*results.notes, *notes])


def _task(config: Config, *, has_matches: bool, has_episodes: bool) -> dict[str, str]:
    """Returns the settings that determine what a result means."""
    env = config.evaluation.environment(config.env)
    task = {name: getattr(env, name.removeprefix("env."), None) for name in _TASK}
    if has_matches:
        del task["env.max_episode_steps"]
        if isinstance(env, OpenSpielConfig):  # its parameters have defaults and two spellings
            game = make_game(env)
            task["env.game"] = game.get_type().short_name
            task["env.parameters"] = game.get_parameters()
    else:
        limit = config.evaluation.max_episode_steps
        task["env.max_episode_steps"] = limit or env.max_episode_steps
    if not (has_matches or has_episodes):
        task["evaluation.opponents"] = config.evaluation.opponents
    return {
        name: str(sorted(value.items()) if isinstance(value, dict) else value)
        for name, value in task.items()
    }


def _scores(runs: Sequence[ComparedRun]) -> Results:
    """Uses the last evaluation of each run, because the best one is partly luck."""
    scores = {}
    notes = ["A run's score is the result of its last evaluation during training."]
    for run in runs:
        score = objective({name: x for name, x in run.history.newest.items() if x is not None})
        if score is None:
            notes.append(f"{run.folder} has no evaluation, and so no score.")
        else:
            scores[run.folder] = score
    return Results(scores, notes)
