"""Checks a complete config against its environment, and builds its runtime."""

import logging
import time
from pathlib import Path
from typing import TYPE_CHECKING

from muzero.config.algorithms import algorithm_of
from muzero.config.checks.effect import task_warnings
from muzero.config.environments import GymConfig
from muzero.config.new_run import new_run_command
from muzero.config.schema import Config
from muzero.config.store import CONFIG_FILE, history, save_changes
from muzero.config.validate import check
from muzero.envs.interface import training_minutes
from muzero.envs.registry import has_two_players, make_game
from muzero.host.advice import advice_of
from muzero.host.engine_command import PREFIXES, PYTHON, is_gnubg
from muzero.host.literal import command_line
from muzero.host.log_file import DETAIL
from muzero.host.machine import usable_cores
from muzero.storage.code_record import Period, record_code
from muzero.train.code_versions import sources_of
from muzero.train.saved_settings import compare_settings

if TYPE_CHECKING:
    from muzero.checkpoint import Checkpoint
    from muzero.envs.base import EnvSpec
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.launch import Runtime
    from muzero.train.resolve.order import Resolver

logger = logging.getLogger(__name__)


def prepare(config: Config, resolver: "Resolver | None" = None) -> "Runtime":
    """Builds the runtime for `config` and logs a summary of the run.

    Args:
        resolver: That of a new run. If it has left the layout uncertain, a race may change it.

    Raises:
        ValueError: The run cannot start or resume with these settings.
    """
    _precompile(config)
    # These take seconds to import, which would slow down `--help`.
    from muzero.runtime.assembly.components import Builder
    from muzero.runtime.custom_network import check_custom_network
    from muzero.runtime.device_check import check_device
    from muzero.runtime.launch import make_runtime
    from muzero.runtime.memory import check_memory
    from muzero.runtime.periodic_evaluation.evaluator import (
        for_evaluation,
        step_limit,
        unfit_settings,
    )
    from muzero.runtime.players import follow_checkpoint
    from muzero.train.race import plan_race, race
    from muzero.train.stages import enter_stage, follow_cluster, plan_stages
    from muzero.train.summary import aligned, summary
    from muzero.train.whole_simulators import with_whole_simulators

    run_dir = Path(config.run_dir)
    checkpoint = checkpoint_to_resume(run_dir) if config.resume else None
    if checkpoint is not None:
        follow_checkpoint(config, checkpoint, trains=True)
        follow_cluster(config)
    if getattr(config.env, "normalize_observations", False) and config.env.interface is None:
        raise ValueError(
            "env.normalize_observations=true has no statistics yet; start the run with "
            "muzero-train or muzero.train(...)"
        )
    builder = Builder.of(config)
    spec, wanted = builder.spec, config
    if (config := with_whole_simulators(wanted, spec)) is not wanted:
        builder = Builder.of(config)
    if unfit := unfit_settings(for_evaluation(builder)):
        if not config.evaluation.allow_unfit:
            raise ValueError(unfit)
        logger.warning(unfit)
    plan = plan_race(resolver, config) if resolver else None
    if config.evaluation.games > 0 and (config.runtime.kind == "ray" or (plan and plan.races)):
        _check_opponents(config)
    if checkpoint is not None:
        _check_resume(checkpoint, builder, run_dir)
    warnings = check_for_task(config, spec)
    check_custom_network(builder)
    if resolver and plan:
        logger.info("%s", plan.text)
        if plan.races:
            return prepare(race(resolver, config))
    for text in warnings:
        logger.warning(text)
    stages = plan_stages(config, spec, checkpoint)
    if checkpoint is not None:
        config = stages.config
        if stages.due is not None:
            config, checkpoint = enter_stage(config, stages.due, checkpoint)
            builder = Builder.of(config)
    network = builder.network()
    files = {"run": f"{run_dir} (settings in config.yaml, their reasons in train.log)"}
    logger.info("%s", aligned(summary(builder, network) | stages.lines() | files))
    check_device(builder)
    for note in spec.notes:
        logger.info("%s: %s", spec.name, note, extra=DETAIL)
    if config.evaluation.games > 0 and (limit := step_limit(builder)) is not None:
        logger.info(
            "%s has no known time limit: evaluation episodes are truncated after %s moves "
            "at the latest (evaluation.max_episode_steps)",
            spec.name,
            f"{limit:,}",
        )
    if checkpoint is not None and (warning := _further_targets(checkpoint, builder)):
        logger.warning(warning)
    logger.info("memory: %s", check_memory(builder), extra=DETAIL)
    logger.info("preparing", extra=DETAIL)
    start = time.monotonic()
    runtime = make_runtime(config, run_dir, checkpoint)
    runtime.stage_end = stages.next_start
    logger.info(
        "ready after %.1f s; the first run on a machine also compiles kernels",
        time.monotonic() - start,
    )
    if checkpoint is not None:
        for change in save_changes(config, run_dir, checkpoint.step):
            logger.info("changed from now on: %s", change)
    elif config is not wanted and (run_dir / CONFIG_FILE).is_file():
        save_changes(config, run_dir, 0)
    record_code(run_dir, Period(checkpoint.step if checkpoint else 0, sources_of(config)))
    return runtime


def check_for_task(config: Config, spec: "EnvSpec") -> list[str]:
    """Returns the warnings that depend on the environment.

    Raises:
        ValueError: The config does not suit it.
    """
    facts = {
        "num_players": spec.num_players,
        "return_bounds": spec.return_bounds,
        "max_episode_steps": spec.max_episode_steps,
        "turn_order": spec.turn_order,
        "has_action_rows": spec.actions.is_row,
    }
    check(config, **facts)
    return task_warnings(config, **facts)


def _precompile(config: Config) -> None:
    """Lets another core compile the search while this one builds and compiles the network."""
    from mcts.precompile import compile_in_background

    searches = algorithm_of(config).supports("search")
    if config.runtime.kind == "local" and searches and usable_cores() > 1:
        compile_in_background(config.search.kind)


def _check_opponents(config: Config) -> None:
    """Creates the opponents that may fail, which a race or a fleet would otherwise delay."""
    names = config.evaluation.opponents
    timeout = config.evaluation.engine_timeout_seconds
    kinds: tuple[str, ...] = (*PREFIXES, PYTHON)
    if isinstance(config.env, GymConfig):
        kinds = (*kinds, "rollout:", "alphabeta:", "perfect")
    doubtful = [name for name in names if name.startswith(kinds) or is_gnubg(name)]
    if doubtful and not config.env.seats and has_two_players(config.env):
        from muzero.evaluation.evaluator import make_opponent

        game = make_game(config.env)
        for name in doubtful:
            make_opponent(name, game, engine_timeout=timeout)


def _further_targets(checkpoint: "Checkpoint", builder: "Builder") -> str | None:
    """Returns a warning if targets now look further ahead than the saved segments allow."""
    from muzero.replay.segments import tail_length

    config, saved = builder.config, checkpoint.json("config")
    before = tail_length(saved["learner"]["num_unroll_steps"], saved["targets"]["td_steps"])
    further = tail_length(config.learner.num_unroll_steps, config.targets.td_steps) - before
    longest, limit = saved["selfplay"]["segment_length"] + before, builder.spec.max_episode_steps
    is_whole = limit is not None and limit < longest  # every episode is stored in one piece
    if further <= 0 or is_whole or not saved["replay"]["save_with_checkpoint"]:
        return None
    return (
        f"learner.num_unroll_steps and targets.td_steps reach {further} positions further ahead "
        f"than before: in saved episodes that are split into segments, the last {further} "
        "positions of each segment but the final one are no longer sampled"
    )


def new_run_hint(run_dir: Path, error: BaseException) -> str | None:
    """Returns how to follow an error's advice if a resumed run would reject it, otherwise None."""
    if (advice := advice_of(error)) is None or not (run_dir / CONFIG_FILE).is_file():
        return None
    command = new_run_command(run_dir, history(run_dir), [advice])
    start = f"A resumed run cannot take {advice}, so start a"
    return f"{start} new one" if command is None else f"{start}\nnew run:   {command}"


def resume_hint(run_dir: Path, error: BaseException | None = None) -> str:
    """Returns a message that says how to continue after an error, and how to follow its advice."""
    from muzero.checkpoint import CheckpointManager

    steps = CheckpointManager(run_dir / "checkpoints", owner=False).steps()
    new_run = None if error is None else new_run_hint(run_dir, error)
    start = f"checkpoints are in {run_dir}/checkpoints"
    if not steps:
        return new_run or f"{start}: there is none yet, so start the run again"
    resume = f"resume:    {command_line('muzero-train', resume=run_dir)}"
    return f"{start}: the last one is from learner step {steps[-1]}\n{new_run or resume}"


def checkpoint_to_resume(run_dir: Path) -> "Checkpoint":
    """Returns the checkpoint to resume from, and logs how `config.yaml` differs from it.

    Raises:
        ValueError: There is none, or the file has changed in a setting that is fixed.
    """
    from muzero.runtime.players import open_checkpoint

    checkpoint = open_checkpoint(run_dir)
    if "learner" not in checkpoint.parts:
        if checkpoint.damage:
            raise ValueError(checkpoint.damage)
        raise ValueError(
            f"resume={run_dir} holds an agent from muzero-export, which has no training state; "
            "resume the original run, or retrain with the command at the top of its config.yaml "
            "(its recipe may have changed since)"
        )
    compare_settings(run_dir, checkpoint)
    return checkpoint


def _check_resume(checkpoint: "Checkpoint", builder: "Builder", run_dir: Path) -> None:
    """Logs where the run continues. Raises ValueError if the checkpoint does not fit the config."""
    from muzero.runtime.fit import check_data, check_fit

    check_fit(checkpoint, builder)
    capacity, saved = (
        builder.config.replay.capacity,
        checkpoint.json("config")["replay"]["capacity"],
    )
    if builder.config.data.offline and capacity < saved:
        raise ValueError(
            f"replay.capacity={capacity} could drop recorded data from this offline run; keep it "
            f"at {saved}"
        )
    if (minutes := builder.config.runtime.minutes) is not None:
        check_data(checkpoint, builder)
        logger.info(
            "continuing from learner step %d, for %g minutes in total", checkpoint.step, minutes
        )
        limit = training_minutes(builder.config) or 0.0
        if checkpoint.json("learner_state").get("seconds", 0.0) >= 60 * limit:
            # A user who repeats the same number probably means that many more minutes.
            logger.info(
                "the run has used up its time: runtime.minutes=%g trains it for as long again",
                2 * minutes,
            )
        return
    last = builder.config.learner.num_steps
    if last < checkpoint.step:
        raise ValueError(
            f"learner.num_steps={last}, but {run_dir} is at learner step {checkpoint.step} "
            "already; give a higher number"
        )
    logger.info("continuing from learner step %d of %d", checkpoint.step, last)
    if last == checkpoint.step:
        logger.info("the run has finished: learner.num_steps=... trains it for longer")
    else:
        check_data(checkpoint, builder)
