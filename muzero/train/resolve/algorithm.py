"""Chooses the first of a task's algorithms that has a use for every setting of the command."""

import logging
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from pkgutil import resolve_name
from typing import NamedTuple

from muzero.config.algorithms import ALGORITHMS, algorithm_of, unused_by_algorithm
from muzero.config.checks.model import unused_by_model
from muzero.config.overrides import missing_settings
from muzero.config.schema import Config
from muzero.config.store import config_dir
from muzero.config.validate import problems
from muzero.envs.interface import DERIVED, saved_interface, with_derived
from muzero.envs.registry import describe_env, has_two_players, make_spec, why_seats
from muzero.envs.task.detection import layout_advice, why_no_layout
from muzero.network.checks import network_problems
from muzero.network.custom import is_layout
from muzero.runtime.assembly.networks import network_spec
from muzero.train.resolve.command import (
    Choice,
    Command,
    Unsuitable,
    as_text,
    group_settings,
    source_config,
    value_of,
)
from muzero.train.resolve.recorded import source_runs

logger = logging.getLogger(__name__)

OPEN_HEADER = "# @algorithm auto"
"""Marks a built-in `env` or `experiment` file that states a task, but not how to train."""
_LENGTHS = ("replay.max_env_steps", "learner.num_steps", "evaluation.interval")
"""What such a recipe may state about its training."""


class Candidate(NamedTuple):
    """An algorithm that may train a task."""

    name: str
    reason: str
    borrows: bool = False
    """Whether it keeps its settings, but learns a latent model."""
    why_not_muzero: str | None = None
    """What the task's spaces lack for `algorithm=muzero`, and the remedy."""


class Attempt(NamedTuple):
    """A command that has been fitted to a candidate, and what speaks against the result."""

    command: Command
    invalid: dict[str, str]
    ignored: dict[str, str]
    """Both have a clause for each setting."""

    def is_worse_than(self, other: "Attempt") -> bool:
        """Returns whether it objects to all that `other` does, and to more."""
        if self.invalid.keys() != other.invalid.keys():
            return self.invalid.keys() > other.invalid.keys()
        return self.ignored.keys() > other.ignored.keys()


def without_task_recipe(config: Config, given: dict[str, str]) -> dict[str, str]:
    """Replaces a recipe with the `OPEN_HEADER` by the equivalent command."""
    recipe = given.get("experiment", "")
    if not _is_open("experiment", recipe):
        return given
    others = {name: x for name, x in given.items() if name != "experiment"}
    stated = group_settings("experiment", recipe)
    lengths = {name: as_text(value_of(config, name)) for name in _LENGTHS if name in stated}
    if "replay.max_env_steps" in stated:  # a preset in `others` then selects the latent model
        return {"env": config.env.kind} | lengths | others
    return lengths | others | {"env": config.env.kind}


def candidates(command: Command) -> list[Candidate]:
    """Returns the algorithms that a command may get, in the order of preference."""
    config = command.config
    given = command.given
    if config.env.seats:
        return [Candidate("seats", "env.seats is true")]
    if reason := why_seats(config.env):
        if not given.keys() & {"env.seats", "algorithm"}:
            return [Candidate("seats", f"{reason} (see docs/games.md)")]
        if "env.seats" not in given:
            raise ValueError(
                f"algorithm={given['algorithm']} cannot train {config.env.name}: {reason}, which "
                "needs algorithm=seats"
            )
        logger.warning(
            "%s: %s, which needs algorithm=seats; with env.seats=false, the agent is exploitable",
            config.env.name,
            reason,
        )
    if config.network.has_action_values:
        return [Candidate("action_values", "network.action_values is true")]
    if given.get("algorithm", "muzero") != "muzero":
        return [Candidate("latent", "the command names it")]
    if "algorithm" in given or is_layout(config.network):
        reason = "the command names it" if "algorithm" in given else "the network is a layout"
        named = Candidate("muzero", reason)
        return [named, named._replace(borrows=True)] if has_two_players(config.env) else [named]
    if reason := _states_training(command):
        return [Candidate("latent", reason)]
    return _for_task(config)


def fit_algorithm(command: Command, options: Sequence[Candidate], own: Sequence[str]) -> Command:
    """Fits the command to each of the `options` in turn, until one supports all of it.

    If none does, the first that is not worse than another is used. Validation then rejects its
    invalid settings, and warns of those that it ignores.

    Args:
        own: The user's settings, without those of `init_from`.
    """
    attempts = []
    passed_over: dict[str, str] = {}
    for candidate in options:
        if len(options) > 1 and (reason := _why_excluded(command, candidate)):
            passed_over.setdefault(candidate.name, reason)
            continue
        try:
            fitted = _fitted(command, candidate)
        except Unsuitable as error:
            if len(options) == 1:
                other = next(x for x in _for_task(command.config) if x.name != candidate.name)
                raise ValueError(
                    f"algorithm={candidate.name} cannot train {command.config.env.name}: {error}; "
                    f"use algorithm={other.name}"
                ) from error
            command = _passed_over(command, candidate.name, str(error))
            continue
        if len(options) == 1:
            return fitted
        attempt = _judged(fitted, "latent" if candidate.borrows else candidate.name, own)
        attempts.append((attempt, dict(passed_over)))
        if not (objections := [*attempt.invalid.values(), *attempt.ignored.values()]):
            break
        passed_over.setdefault(candidate.name, objections[0])

    best, passed_over = next(
        (attempt, earlier)
        for attempt, earlier in attempts
        if not any(attempt.is_worse_than(other) for other, _ in attempts)
    )
    chosen = best.command
    for name, reason in passed_over.items():
        used = algorithm_of(best.command.config).name
        chosen = chosen.warn(f"Using algorithm={used} instead of {name}, because {reason}")
        chosen = _passed_over(chosen, name, reason, "; remove that from the command to get it")
    return chosen


def _passed_over(command: Command, name: str, reason: str, advice: str = "") -> Command:
    command = replace(command, passed_over={name: reason, **command.passed_over})
    return command.fall_back(f"algorithm={name} is not used, because {reason}{advice}")


def _is_open(group: str, option: str) -> bool:
    path = Path(config_dir(), group, f"{option}.yaml")
    return path.is_file() and OPEN_HEADER in path.read_text(encoding="utf-8").splitlines()


def _states_training(command: Command) -> str | None:
    """Returns why the command keeps the settings that it has, whatever its task."""
    given = command.given
    if "experiment" in given:
        return f"the recipe experiment={given['experiment']} states how to train"
    if not _is_open("env", given.get("env", "")):
        return f"the preset env={given.get('env', 'tictactoe')} states how to train"
    if given.get("data_efficient", "off") != "off":
        return f"the preset data_efficient={given['data_efficient']} states how to train"
    config = command.composed
    if not config.data.paths:
        return None
    if not has_two_players(config.env):
        return "the command has recorded data (data.paths)"
    # Their frames need not be those that the derived configuration would choose.
    if any(DERIVED not in saved_interface(run.env) for run in source_runs(config)):
        return "data.paths has a run of another algorithm"
    return None


def _for_task(config: Config) -> list[Candidate]:
    last = Candidate("latent", "no other algorithm supports the task and the command")
    if has_two_players(config.env):
        own = Candidate("muzero", "the game has two players and perfect information")
        if make_spec(config.env).actions.is_row:
            return [last._replace(why_not_muzero="its actions are vectors; make them Discrete")]
        return [own, own._replace(borrows=True), last]
    if config.env.kind == "open_spiel":
        reason = "it reads OpenSpiel games of two players only; wrap this one in a gymnasium.Env"
        return [last._replace(why_not_muzero=reason)]
    others = [Candidate("action_values", "the task has one player"), last]
    spec = make_spec(config.env)
    if missing := why_no_layout(config, spec):
        return [x._replace(why_not_muzero=f"{missing}; {layout_advice(spec)}") for x in others]
    return [Candidate("muzero", "the task has one player, and a layout"), *others]


def _why_excluded(command: Command, candidate: Candidate) -> str | None:
    """Returns what rules a candidate out before its settings are composed."""
    name = candidate.name
    if name in ("latent", command.given.get("algorithm")):
        return None
    if (source := source_config(command.composed)) is not None:
        is_derived = DERIVED in saved_interface(source.env)
        if name != ("muzero" if is_derived else algorithm_of(source).name):
            return f"init_from={command.composed.init_from} has another algorithm"
    if name == "muzero" and command.custom_file:
        return f"the custom file {command.custom_file} may state how to train"
    for group, option in ALGORITHMS[name].options.items():
        if command.given.get(group, option) != option:
            return command.quoted(group)
    return None


def _fitted(command: Command, candidate: Candidate) -> Command:
    """Adds an algorithm's preset, and its settings for the task and the budget."""
    config = command.composed
    name = candidate.name
    # The latent model has the settings of the other groups, and a file may describe any model.
    has_own = config.network.has_action_values and (
        _states_training(command) or command.custom_file
    )
    needs_preset = name != "latent" and not has_own and "algorithm" not in command.given
    label = algorithm_of(config).name if name == "latent" else name
    preset = Choice({"algorithm": name} if needs_preset else {}, candidate.reason, label)
    fit = resolve_name(ALGORITHMS[name].fit)
    command = replace(command, choices=(preset, *command.choices))
    fitted: Command = fit(command, borrows=True) if candidate.borrows else fit(command)
    if candidate.why_not_muzero:
        fitted = _passed_over(fitted, "muzero", candidate.why_not_muzero)
    if (used := algorithm_of(fitted.config).name) != label:
        reason = f"it stands in for algorithm={label}, whose training settings it keeps"
        preset = preset._replace(algorithm=used, reason=reason)
        fitted = replace(fitted, choices=(preset, *fitted.choices[1:]))
    return fitted


def _judged(command: Command, name: str, own: Sequence[str]) -> Attempt:
    """Finds the user's settings that the algorithm `name` rejects or ignores."""
    config = command.config
    of_network = [each for each in own if each.startswith("network")]
    foreign = missing_settings(config, own)
    if algorithm_of(config).name != name:
        foreign += command.changes(*of_network)
    invalid = {each: command.quoted(each) for each in (*foreign, *command.conflicts)}
    for problem in problems(config):
        cause = f"{command.quoted(problem.setting)}: " if problem.setting in own else ""
        invalid.setdefault(problem.setting, cause + problem.statement)
    if not invalid and (of_network or "env.num_stacked_frames" in own):
        layout = saved_interface(config.env).get(DERIVED, {})
        spec = with_derived(make_spec(describe_env(config.env)), layout)
        if unmet := network_problems(config.network, network_spec(config, spec)):
            invalid["network"] = unmet[0]

    unused = {
        x for names, _ in (*unused_by_algorithm(config), *unused_by_model(config)) for x in names
    }
    unused -= set(algorithm_of(config).also_reads(config))
    ignored = command.changes(*(each for each in own if each in unused))
    return Attempt(command, invalid, {each: command.quoted(each) for each in ignored})
