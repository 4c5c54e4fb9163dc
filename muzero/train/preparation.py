"""What comes before training: a config is completed and checked, and its runtime made."""

import logging
import time
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from muzero.config.schema import Config
from muzero.host.literal import command_line

if TYPE_CHECKING:
    from muzero.checkpoint import Checkpoint
    from muzero.runtime.build.components import Builder
    from muzero.runtime.launch import Runtime

logger = logging.getLogger(__name__)


def complete(config: Config) -> Config:
    """The config of a new run, with what it leaves open chosen from what the environment shows."""
    from muzero.envs.registry import describe_env, make_spec
    from muzero.runtime.build import scales
    from muzero.runtime.build.probe import Probe

    config = replace(config, env=describe_env(config.env))
    probe = Probe(config)

    def fitted(config: Config, reason: str | None) -> Config:
        if reason is not None:
            logger.info("%s: %s", config.env.name, reason)
        return config

    config = fitted(*scales.fit_action_repeat(config, probe))
    if config.targets.discount is None:
        config = scales.fit_discount(config, make_spec(config.env).max_episode_steps)
        logger.info("%s: targets.discount=%g", config.env.name, config.targets.gamma)
    config = fitted(*scales.fit_scales(config, probe))
    config = fitted(*scales.fit_normalization(config, probe))
    probe.report(config.env)
    return config


def prepare(config: Config) -> "Runtime":
    """The runtime of `config`, ready to train; what it is made of is told.

    Raises:
        ValueError: The run cannot begin, or not go on, as it is asked for.
    """
    # Imported here: they take seconds, and `--help` should not.
    from muzero.config.store import save_changes
    from muzero.config.validate import check
    from muzero.runtime.build.components import Builder
    from muzero.runtime.custom_network import check_custom_network
    from muzero.runtime.launch import make_runtime
    from muzero.runtime.memory import GIGABYTE, check_memory
    from muzero.runtime.periodic_evaluation.evaluator import step_limit, unfit_settings

    run_dir = Path(config.run_dir)
    if getattr(config.env, "normalize_observations", False) and config.env.interface is None:
        raise ValueError(
            "env.normalize_observations=true has no statistics yet; start the run with muzero-train or muzero.train(...)"
        )
    builder = Builder.of(config)
    spec = builder.spec
    if unfit := unfit_settings(builder):
        if not config.resume:
            raise ValueError(unfit)
        logger.warning(unfit)
    checkpoint = _newest(builder, run_dir) if config.resume else None
    check(
        config,
        num_players=spec.num_players,
        return_bounds=spec.return_bounds,
        max_episode_steps=spec.max_episode_steps,
        turn_order=spec.turn_order,
        has_action_rows=spec.actions.is_row,
    )
    check_custom_network(builder)
    logger.info(
        "%s: %s, observation %s; %s network with %s parameters on %s; run folder %s",
        spec.name,
        spec.actions.described(spec.num_actions),
        list(spec.observation_shape),
        config.network.kind,
        f"{builder.network().num_parameters():,}",
        builder.device,
        run_dir,
    )
    for note in spec.notes:
        logger.info("%s: %s", spec.name, note)
    if config.evaluation.games > 0 and (limit := step_limit(builder)) is not None:
        logger.info(
            "no time limit is known of %s: evaluated episodes are cut after %s moves (evaluation.max_episode_steps)",
            spec.name,
            f"{limit:,}",
        )
    if checkpoint is not None and (warning := _further_targets(checkpoint, builder)):
        logger.warning(warning)
    need = check_memory(builder)
    logger.info(
        "memory: replay of %s positions %.2f GB, latents of the searches %.2f GB",
        f"{config.replay.capacity:,}",
        need.replay / GIGABYTE,
        need.latents / GIGABYTE,
    )
    logger.info("preparing (the first start on a machine compiles kernels, up to half a minute)")
    start = time.monotonic()
    runtime = make_runtime(config, run_dir, checkpoint)
    logger.info("ready after %.1f s", time.monotonic() - start)
    if checkpoint is not None:
        for change in save_changes(config, run_dir, checkpoint.step):
            logger.info("changed from now on: %s", change)
    return runtime


def _further_targets(checkpoint: "Checkpoint", builder: "Builder") -> str | None:
    """What becomes of saved positions if targets reach further ahead than they did when the positions were stored."""
    from muzero.replay.segments import tail_length

    config, saved = builder.config, checkpoint.json("config")
    before = tail_length(saved["learner"]["num_unroll_steps"], saved["targets"]["td_steps"])
    further = tail_length(config.learner.num_unroll_steps, config.targets.td_steps) - before
    longest, limit = saved["selfplay"]["segment_length"] + before, builder.spec.max_episode_steps
    is_whole = limit is not None and limit < longest  # every episode is stored in one piece
    if further <= 0 or is_whole or not saved["replay"]["save_with_checkpoint"]:
        return None
    return (
        f"learner.num_unroll_steps and targets.td_steps reach {further} positions further ahead than before: where the saved replay "
        f"holds an episode in pieces, the last {further} positions of each piece but the episode's last are not sampled any more"
    )


def way_on(run_dir: Path) -> str:
    """Where a run that was ended by an error can be continued from, and how."""
    from muzero.checkpoint import CheckpointManager

    steps = CheckpointManager(run_dir / "checkpoints", owner=False).steps()
    if not steps:
        return (
            f"checkpoints lie in {run_dir}/checkpoints: there is none yet, so start the run again"
        )
    return (
        f"checkpoints lie in {run_dir}/checkpoints: the last one is of learner step {steps[-1]}\n"
        f"go on:     {command_line('muzero-train', resume=run_dir)}"
    )


def _newest(builder: "Builder", run_dir: Path) -> "Checkpoint":
    """The checkpoint that a run goes on from.

    Raises:
        ValueError: There is none, or the run as it is asked for cannot go on from it.
    """
    from muzero.runtime.fit import check_data, check_fit
    from muzero.runtime.players import open_checkpoint

    checkpoint = open_checkpoint(run_dir)
    if "learner" not in checkpoint.parts:
        raise ValueError(
            f"resume={run_dir} holds an agent that muzero-export wrote, without what training needs to go on; "
            "resume the run that it came from, or train anew with the command at the top of its config.yaml"
        )
    check_fit(checkpoint, builder)
    if (minutes := builder.config.runtime.minutes) is not None:
        check_data(checkpoint, builder)
        logger.info(
            "continuing from learner step %d, for %g minutes in all", checkpoint.step, minutes
        )
        if checkpoint.json("learner_state").get("seconds", 0.0) >= 60 * minutes:
            # Who types the same number again means so many more.
            logger.info(
                "the run has had these minutes: runtime.minutes=%g trains it for as long again",
                2 * minutes,
            )
        return checkpoint
    last = builder.config.learner.num_steps
    if last < checkpoint.step:
        raise ValueError(
            f"learner.num_steps={last}, but {run_dir} is at learner step {checkpoint.step} already; give a higher number"
        )
    logger.info("continuing from learner step %d of %d", checkpoint.step, last)
    if last == checkpoint.step:
        logger.info("the run is at its end: learner.num_steps=... trains it for longer")
    else:
        check_data(checkpoint, builder)
    return checkpoint
