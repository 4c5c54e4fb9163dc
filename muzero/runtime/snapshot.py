"""Saves and restores the state of a local run.

A checkpoint has these parts:

- `learner` (weights, target network, weight average, optimizer) and `learner_state`.
- `weights`, which self-play uses, and `acting`, which evaluation and play use.
- `replay` and `replay_state`.
- `selfplay` and `selfplay_state`: unfinished episodes.
- `reanalyze_queue` and `reanalyze_queue_state`: batches searched ahead of the learner, if any.
- `state`: counters, metrics, reanalyze and gatekeeping.
- `ratings` and `rated_<n>`: the opponents of `evaluation.elo`.
- `model_judge`: the measurements of the learned model, and the changes of the dynamics.
- `config`, so that the checkpoint can be used without its run directory.
"""

import logging
from contextlib import suppress
from dataclasses import asdict

import numpy as np

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager, Part
from muzero.migration.settings import with_version
from muzero.runtime.collection import Work
from muzero.runtime.local_components import LocalComponents
from muzero.runtime.saved_games import first_games, without_episodes
from muzero.selfplay import BEGUN_ANEW, Totals
from muzero.weights import Arrays, to_arrays

logger = logging.getLogger(__name__)


def take(run: LocalComponents) -> dict[str, Part]:
    """Returns the parts of a checkpoint as copies, so training can continue during the write."""
    return _main_parts(run, *run.collector.state()) | _queue_parts(run)


def take_after_error(
    run: LocalComponents, totals: Totals, checkpoints: CheckpointManager
) -> dict[str, Part]:
    """Returns the parts of a checkpoint, without the episodes or batches that an error has broken.

    Args:
        totals: The self-play counters that match the replay buffer.
        checkpoints: Has the league and the best episode if self-play cannot report them.

    Raises:
        CheckpointError: The weights may be what has caused the error.
    """
    try:
        arrays, games = run.collector.state_after_error()
    except Exception as error:  # its process has died, or the environment fails again
        logger.debug("self-play has no state: %r", error)
        earlier = checkpoints.newest_valid()
        arrays, games = {}, {} if earlier is None else first_games(earlier)
    if not arrays:
        games = without_episodes(games, run.config, totals)
    parts = _main_parts(run, arrays, games)
    if parts["learner_state"]["num_skipped_in_a_row"]:
        raise CheckpointError("its loss was NaN or infinite")
    with suppress(RuntimeError, ValueError):  # reanalyze has failed; its batches are sampled again
        parts |= _queue_parts(run)
    return parts


def _queue_parts(run: LocalComponents) -> dict[str, Part]:
    if run.reanalyze is None or not run.config.replay.save_with_checkpoint:
        return {}
    queue = run.reanalyze.queue_state()
    return {} if queue is None else {"reanalyze_queue": queue[0], "reanalyze_queue_state": queue[1]}


def _main_parts(run: LocalComponents, selfplay: Arrays, selfplay_state: Part) -> dict[str, Part]:
    learner, learner_state = run.learner.state()
    replay, replay_state = run.replay.state()
    published = run.weights.pull_if_newer(None)
    assert published is not None
    version, weights = published
    gate = None if run.candidates is None else run.candidates.state()
    parts: dict[str, Part] = {
        "learner": learner,
        "learner_state": learner_state,
        "weights": weights,
        "acting": run.learner.acting_weights(),
        "replay_state": replay_state,
        "selfplay": selfplay,
        "selfplay_state": selfplay_state,
        "state": {
            "weights_version": version,
            **run.evaluations.state(),
            "metrics": run.metrics.state(),
            "reanalyze": None if run.reanalyze is None else run.reanalyze.worker.state(),
            "augmenter": None if run.augmenter is None else run.augmenter.state(),
            "gatekeeper": None if gate is None else {n: gate[n] for n in ("accepted", "rejected")},
            "judges": gate is not None and gate["is_due"],
        },
        "config": with_version(asdict(run.config)),
        **run.evaluations.parts(),
        **run.model_judge.parts(),
    }
    if run.config.replay.save_with_checkpoint:
        parts["replay"] = {name: array.copy() for name, array in replay.items()}
    return parts


def restore(run: LocalComponents, checkpoint: Checkpoint) -> Totals:
    """Restores `checkpoint` and returns its self-play counters.

    Raises:
        ValueError: The checkpoint does not match the run's config.
    """
    state = checkpoint.json("state")
    run.learner.restore(checkpoint.tensors("learner"), checkpoint.json("learner_state"))
    version, weights = state["weights_version"], checkpoint.tensors("weights")
    run.weights.publish(version, weights)
    arrays: dict[str, np.ndarray] | None = None
    if "replay" in checkpoint.parts:
        arrays = checkpoint.arrays("replay")
    run.replay.restore(arrays, checkpoint.json("replay_state"))
    work = Work(checkpoint.step, version, to_arrays(weights), None)
    restored = run.collector.restore(
        checkpoint.arrays("selfplay"), checkpoint.json("selfplay_state"), work
    )
    if restored.lost_episodes is not None:
        logger.warning(BEGUN_ANEW, "self-play", restored.lost_episodes)
    run.metrics.restore(state["metrics"], checkpoint.step)
    if run.reanalyze is not None and state["reanalyze"] is not None:
        run.reanalyze.worker.restore(state["reanalyze"])
        if "reanalyze_queue" in checkpoint.parts and _keeps_queue(run, checkpoint):
            meta = checkpoint.json("reanalyze_queue_state")
            run.reanalyze.restore_queue(checkpoint.arrays("reanalyze_queue"), meta)
    if run.augmenter is not None and state["augmenter"] is not None:
        run.augmenter.restore(state["augmenter"])
    if run.candidates is not None:
        gate = {"version": version, "is_due": state["judges"]}
        counted = state["gatekeeper"] or {"accepted": 0, "rejected": 0}
        run.candidates.restore(gate | counted, checkpoint.tensors("weights"))
    run.evaluations.restore(state, checkpoint)
    run.model_judge.restore(checkpoint)
    return restored.totals


def _keeps_queue(run: LocalComponents, checkpoint: Checkpoint) -> bool:
    """Whether the saved batches are still valid, given that a resumed run may change settings."""
    saved, config = checkpoint.json("config"), run.config
    return bool(
        saved["replay"]["capacity"] == config.replay.capacity
        and saved["learner"]["batch_size"] == config.learner.batch_size
        and saved["learner"]["num_unroll_steps"] == config.learner.num_unroll_steps
    )
