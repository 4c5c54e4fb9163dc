"""Presents a checkpoint as another runtime, or another number of replay shards, would save it.

The learner, the acting weights and the ratings are the same parts in every runtime. A local run's
self-play corresponds to a fleet's first worker. No file is changed.
"""

from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from typing import Any

import numpy as np

from muzero.checkpoint import Checkpoint, Part
from muzero.config.runtime import RayRuntimeConfig
from muzero.config.schema import Config
from muzero.replay.resharding import Resharding, part_of
from muzero.runtime.best_episode import RECORD_PART, best_episode
from muzero.runtime.saved_games import first_games, without_episodes
from muzero.selfplay import Totals
from muzero.weights import Arrays
from reanalyze.leases import ReanalyzeWorker

Json = dict[str, Any]
Changes = dict[str, Part | Callable[[], Part] | None]

_FIRST_GROUP = "0/"  # of the arrays of a fleet's worker


def part_name(name: str, index: int) -> str:
    """Returns the name of a checkpoint part for shard or worker `index`."""
    return name if index == 0 else f"{name}_{index}"


def for_runtime(checkpoint: Checkpoint, config: Config) -> Checkpoint:
    """Returns a checkpoint with the parts that `config.runtime` restores."""
    state = checkpoint.json("state")
    is_of_fleet = "leasing" in state
    if not isinstance(config.runtime, RayRuntimeConfig):
        return _to_local(checkpoint, state, config) if is_of_fleet else checkpoint
    if not is_of_fleet:
        checkpoint = _to_fleet(checkpoint, state)
    count = config.runtime.num_replay_shards
    return checkpoint if _num_shards(checkpoint) == count else _resharded(checkpoint, count)


def _num_shards(checkpoint: Checkpoint) -> int:
    return sum(name.startswith("replay_state") for name in checkpoint.parts)


def _to_fleet(checkpoint: Checkpoint, state: Json) -> Checkpoint:
    """Converts a local run's checkpoint to that of a fleet with one shard."""
    replay, games = checkpoint.json("replay_state"), checkpoint.json("selfplay_state")
    reanalyze = state["reanalyze"] or ReanalyzeWorker().state()
    totals, searched = Totals(**games["totals"]), reanalyze["totals"]["searched"]
    counted = {
        "selfplay/env_steps_per_second": totals.env_steps,
        "selfplay/simulations_per_second": totals.simulations,
        "reanalyze/positions_per_second": searched,
    }
    changes: Changes = {
        "state": {
            "leasing": {
                "limiter": replay["limiter"],
                "totals": games["totals"],
                "account": {"inserted": replay["counts"]["inserted"], "searched": searched},
            },
            "confirmed": {},
            "reporter": {"metrics": _without_interval(state["metrics"]), "counted": counted},
            "saver": state,  # includes the evaluations
            "version_offset": 0,
        },
        "replay_state": {"replay": replay, "reanalyze": reanalyze, "newest": {}, "cut": None},
        "selfplay": {_FIRST_GROUP + name: x for name, x in checkpoint.arrays("selfplay").items()},
        "selfplay_state": {"groups": [games]},
    }
    if record := _record(checkpoint):  # a worker with central inference restores no single group
        changes[RECORD_PART] = {"groups": [{"best_episode": record}]}
    if gate := state["gatekeeper"]:
        in_use = {"version": state["weights_version"], "is_due": state["judges"]}
        changes["gatekeeping"] = gate | in_use
    return checkpoint.with_parts(changes)


def _to_local(checkpoint: Checkpoint, state: Json, config: Config) -> Checkpoint:
    """Converts a fleet's checkpoint to that of a local run."""
    merged = _resharded(checkpoint, 1)
    shard, leasing = merged.json("replay_state"), merged.json("state")["leasing"]
    # After a restart of its learner, a fleet's versions are this far above the learner's steps.
    offset = state["version_offset"]
    gate = checkpoint.json("gatekeeping") if "gatekeeping" in checkpoint.parts else None
    changes: Changes = {
        "state": {
            **state["saver"],
            "weights_version": max(0, gate["version"] - offset) if gate else checkpoint.step,
            "metrics": _without_interval(state["reporter"]["metrics"]),
            "reanalyze": shard["reanalyze"],
            "augmenter": None,
            "gatekeeper": gate and {name: gate[name] for name in ("accepted", "rejected")},
            "judges": bool(gate and gate["is_due"]),
        },
        "weights": checkpoint.tensors("weights" if gate else "acting"),
        "replay_state": shard["replay"] | {"limiter": leasing["limiter"]},
        **_local_games(checkpoint, Totals(**leasing["totals"]), config),
    }
    if "replay" in merged.parts:
        changes["replay"] = lambda: _with_lower_versions(merged.arrays("replay"), offset)
    return merged.with_parts(changes)


def _local_games(checkpoint: Checkpoint, totals: Totals, config: Config) -> Changes:
    """Returns the games of a fleet's first worker, with the counters and best episode of all."""
    games = first_games(checkpoint) | {"totals": asdict(totals)}
    if record := _record(checkpoint):
        games["best_episode"] = {"running": [], **games.get("best_episode", {}), **record}
    if "env" not in games:
        return {"selfplay": {}, "selfplay_state": without_episodes(games, config, totals)}
    arrays = {
        name.removeprefix(_FIRST_GROUP): array
        for name, array in checkpoint.arrays("selfplay").items()
        if name.startswith(_FIRST_GROUP)
    }
    return {"selfplay": arrays, "selfplay_state": games}


def _resharded(checkpoint: Checkpoint, count: int) -> Checkpoint:
    """Converts a fleet's checkpoint to `count` shards."""
    indices = range(_num_shards(checkpoint))
    shards = [checkpoint.json(part_name("replay_state", index)) for index in indices]
    names = [part_name("replay", index) for index in indices if "replay" in checkpoint.parts]
    tables = [checkpoint.arrays(name, only="segments")["segments"] for name in names]
    resharding = Resharding([shard["replay"] for shard in shards], tables, count)

    def positions(index: int) -> Arrays:
        return resharding.arrays(index, map(checkpoint.arrays, names))

    changes: Changes = {name: None for name in checkpoint.parts if name.startswith("replay")}
    changes["state"] = _with_inserts_of(shards, checkpoint.json("state"))
    for index in range(count):
        changes[part_name("replay_state", index)] = {
            "replay": resharding.state(index),
            "reanalyze": _reanalyze_part(shards, index, count),
            "newest": _newest_stamps(shards),
            "cut": None,
        }
        if names:
            changes[part_name("replay", index)] = partial(positions, index)
    return checkpoint.with_parts(changes)


def _with_inserts_of(shards: list[Json], state: Json) -> Json:
    """Makes the supervisor's counters match the shards, which were saved slightly earlier."""
    difference = sum(
        shards[int(index)]["replay"]["counts"]["inserted"] - confirmed
        for index, confirmed in state["confirmed"].items()
    )
    state["leasing"]["limiter"]["inserts"] += difference
    state["leasing"]["account"]["inserted"] += difference
    return state | {"confirmed": {}}


def _reanalyze_part(shards: list[Json], index: int, count: int) -> Json:
    saved = [shard["reanalyze"]["totals"] for shard in shards]
    totals = {name: part_of(sum(each[name] for each in saved), index, count) for name in saved[0]}
    return ReanalyzeWorker().state() | {"totals": totals}


def _newest_stamps(shards: list[Json]) -> Json:
    """Returns each worker's latest insert into any shard."""
    return dict(sorted(stamp for shard in shards for stamp in shard["newest"].items()))


def _with_lower_versions(arrays: Arrays, offset: int) -> Arrays:
    names = ("behaviour_version", "target_version")
    return arrays | {name: np.maximum(arrays[name] - offset, 0) for name in names}


def _without_interval(metrics: Json) -> Json:
    """Drops the sums since the last log record, which the two runtimes reduce differently."""
    return metrics | {"reductions": {}, "num_rows": None}


def _record(checkpoint: Checkpoint) -> Json | None:
    """Returns the best episode of all workers, as `BestEpisode.record` does."""
    best = best_episode(checkpoint)
    return best and {"start": best.start, "best": [best.score, best.actions]}
