"""A checkpoint of version 0 is completed as it is read, and a current one is read as it is."""

import numpy as np
import pytest

from muzero.checkpoint import CheckpointManager
from muzero.migration.settings import with_version
from muzero.replay.episode import AS_POLICY, UNKNOWN

SETTINGS = {"replay": {"samples_per_insert": 3.0, "min_size": 50}}
POSITIONS = {"policy": np.ones((2, 3), np.float32), "root_value": np.array([1, 2], np.float32)}


@pytest.fixture
def read(tmp_path):
    def read(name, part, settings=SETTINGS):
        with CheckpointManager(tmp_path) as checkpoints:
            checkpoints.save(1, {"config": settings, name: part})
            return checkpoints.load(1).part(name)

    return read


@pytest.mark.parametrize("name", ["replay", "replay_12"])
def test_every_shard_gets_the_later_columns(read, name):
    arrays = read(name, POSITIONS)
    assert arrays["behaviour"].tolist() == [UNKNOWN] * 2
    assert arrays["move_value"].tolist() == [1, 2]
    assert arrays["has_policy"].all() and arrays["info"].shape == (2, 0)


def test_current_checkpoint_is_not_completed(read):
    assert read("replay", POSITIONS, with_version(SETTINGS)).keys() == POSITIONS.keys()


@pytest.mark.parametrize("prefixes", [[""], ["0/", "1/"]])
def test_every_group_of_unfinished_episodes_gets_the_later_columns(read, prefixes):
    arrays = read("selfplay", {f"{each}policy": np.ones((2, 4, 3)) for each in prefixes})
    for prefix in prefixes:
        assert arrays[f"{prefix}behaviour"].tolist() == [[AS_POLICY] * 4] * 2


def test_no_seat_waits_in_an_old_checkpoint(read):
    arrays = read("selfplay", {"open": np.zeros((2, 3), np.int64)})
    assert arrays["weights"].tolist() == [[1] * 3] * 2
    assert not arrays["has_left"].any() and not arrays["has_moved"].any()


def test_limiter_gets_the_settings_that_it_was_saved_with(read):
    state = read("replay_state", {"counts": {"expired": 4}, "limiter": {"inserts": 9}})
    assert state["counts"] == {"expired": 4, "used_up": 0}
    assert state["limiter"] == {"inserts": 9, "unowed_inserts": 0, "credit": 0} | SETTINGS["replay"]


def test_all_searches_count_as_full_unless_the_checkpoint_counted_them(read):
    groups = [{"sums": {"searches": 5}}, {"sums": {"searches": 5, "full_searches": 2}}]
    state = read("selfplay_state", {"groups": groups})
    assert [group["sums"]["full_searches"] for group in state["groups"]] == [5, 2]


def test_single_count_of_reanalyzed_batches_becomes_two(read):
    state = read("state", {"evaluated_step": 1, "best": 0.5, "reanalyze": {"sums": [1, 2, 3, 7]}})
    assert state["reanalyze"]["sums"] == [1, 2, 3, 7, 7]
    assert (state["best_objective"], state["evaluations_due"], state["judges"]) == (0.5, [], False)
