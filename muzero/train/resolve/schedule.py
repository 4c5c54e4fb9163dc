"""Puts a new run of `algorithm=muzero` on the schedule of stages. See docs/scaling.md."""

from collections.abc import Iterable
from dataclasses import replace

from muzero.config.checks.single import value_of
from muzero.config.schema import Config
from muzero.runtime.hardware import Power
from muzero.runtime.stages import (
    BASE_STAGE,
    is_timed,
    last_stage,
    on_present_hardware,
    stages_ahead,
)
from muzero.train.resolve.budget import NUM_EVALUATIONS
from muzero.train.resolve.command import Command, Settings
from muzero.train.resolve.data_flow import Games
from muzero.train.resolve.sizes import GENERAL, LONG_RUN, NETWORK, stage_settings

_COUPLED = {
    "checkpoints": tuple(LONG_RUN),
    "evaluations": ("evaluation.time_fraction",),
    "window": (),
}
"""The settings that do not follow the stages if the command triggers a coupling."""
_SHARED_BY_A_LEAGUE = (*NETWORK, "env.ownership")


def fit_schedule(
    command: Command, games: Games, names: Iterable[str], early: Settings | None = None
) -> Command:
    """Saves the base stage, which the choices so far describe, and adds the first stage's settings.

    Args:
        names: The settings that follow the stages in this kind of task, in addition to the usual.
        early: What the layout changes in stage 0. Stage 1 keeps all but the network's settings.
    """
    if "debug" in command.given:
        return command
    config = on_present_hardware(replace(command.config, explicit=[]), 0.0, 0.0)
    early = {name: x for name, x in (early or {}).items() if name not in command.stated}
    last = last_stage(config)
    command, followed = _followed(command, [*names, *early], is_long=last > BASE_STAGE)
    base = {name: value_of(config, name) for name in followed}
    stage = _first_stage(command, config, has_early=bool(early))
    if (source := command.source) is not None:
        inherited = source.growth.base.keys() & base.keys() & {*NETWORK, "targets.discount"}
        base |= {name: source.growth.base[name] for name in inherited}

    growth = replace(config.growth, stage=stage, base=base)
    settings = stage_settings(replace(config, growth=growth), stage, games)
    if stage < BASE_STAGE:
        settings |= {name: x for name, x in early.items() if stage == 0 or name not in NETWORK}
    if source is not None:  # its weights were trained with these
        settings = {k: x for k, x in settings.items() if k not in (*NETWORK, "targets.discount")}
    settings = {name: x for name, x in settings.items() if x != value_of(config, name)}
    settings |= _same_samples(config, settings.get("learner.batch_size"))

    growth.base = {name: x for name, x in base.items() if not _is_held(config, name)}
    command = command.choose(settings, f"the run begins at stage {stage} of its schedule")
    return replace(command, verbatim=command.verbatim | {"growth": growth})


def _followed(command: Command, names: list[str], *, is_long: bool) -> tuple[Command, list[str]]:
    """Returns the settings that follow the stages, and the command with notes of its couplings."""
    config = command.config
    names = [*GENERAL, *names]
    if config.network.size is None and config.network.kind != "custom":
        widths = NETWORK[-1:] if config.network.kind == "mlp" else NETWORK[:-1]
        names += [name for name in widths if value_of(config, name)]
    for coupling, coupled_names in _COUPLED.items():
        is_off = coupling == "evaluations" and config.evaluation.interval == 0
        if (coupled := command.coupled(coupling)) is None:
            names += coupled_names
        elif is_long and not is_off:
            command = coupled

    searches = "search.num_simulations"
    if (
        searches in names
        and searches not in command.stated
        and (coupled := command.coupled("depth"))
    ):
        names.remove(searches)
        command = coupled if is_long or Power.of(config).surplus > 1.0 else command
    return command, sorted(set(names) - command.stated)


def _first_stage(command: Command, config: Config, *, has_early: bool) -> int:
    # Small stages save time, but no data. The players of a league need the same network.
    plays_freely = config.replay.max_env_steps is None and not config.data.paths
    if not (config.growth.enabled and plays_freely and config.league.folder is None):
        stage = last_stage(config)
        return stage if has_early else max(stage, BASE_STAGE)

    stage = min(last_stage(config), BASE_STAGE) if has_early and is_timed(config) else BASE_STAGE
    if (source := command.source) is not None and source.growth.stage is not None:
        stage = source.growth.stage
    return stages_ahead(config, stage, 0.0).get(0.0, stage)


def _same_samples(config: Config, batch_size: int | None) -> Settings:
    """Returns the learner steps with which another batch uses a budget of steps as often."""
    if batch_size is None or config.replay.max_env_steps is None:
        return {}
    num_steps = max(round(config.learner.num_steps * config.learner.batch_size / batch_size), 1)
    return {"learner.num_steps": num_steps, "evaluation.interval": -(-num_steps // NUM_EVALUATIONS)}


def _is_held(config: Config, name: str) -> bool:
    """Returns whether a setting has to keep the value with which the run begins."""
    if config.data.paths:  # the buffer and the learner's steps are fitted to the data
        return True
    if config.league.folder is not None and name in _SHARED_BY_A_LEAGUE:
        return True
    return config.replay.max_env_steps is not None and name == "learner.batch_size"
