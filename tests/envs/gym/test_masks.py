"""Masks of actions with several choices, in every layout."""

import itertools
from dataclasses import replace

import numpy as np
import pytest
from gymnasium import spaces

from muzero.envs.gym.actions import GymActions
from muzero.envs.gym.adapter import make_row
from muzero.envs.registry import describe_env
from tests.envs.scripted_envs import config, register

register()


def allowed(actions: GymActions, legal) -> set[tuple[int, ...]]:
    return {tuple(np.ravel(actions.to_env(action)).tolist()) for action in np.flatnonzero(legal)}


@pytest.mark.parametrize(
    ("space", "sizes"),
    [(spaces.MultiDiscrete(sizes), sizes) for sizes in ([3, 4], [2, 2], [1, 2, 3], [5], [8, 9])]
    + [(spaces.MultiBinary(n), [2] * n) for n in (1, 2, 4)]
    + [(spaces.MultiDiscrete([[2, 3], [3, 2]]), [2, 3, 3, 2])],
)
def test_flat_mask_has_one_entry_per_value_of_each_choice(space, sizes):
    actions, rng = GymActions("own", space), np.random.default_rng(0)
    for _ in range(10):
        parts = [rng.random(size) < 0.7 for size in sizes]
        expected = set(itertools.product(*map(np.flatnonzero, parts)))
        flat = np.concatenate(parts)
        for mask in (flat, flat.tolist(), tuple(parts)):
            assert allowed(actions, actions.legal(mask, "mask")) == expected


@pytest.mark.parametrize(
    ("layout", "is_new_run", "expected", "warns"),
    [
        (None, False, {(0, 0), (1, 1)}, True),
        ("per_choice", True, {(0, 1)}, False),
        ("joint", True, {(0, 0), (1, 1)}, False),
    ],
)
def test_ambiguous_mask_is_never_read_silently(layout, is_new_run, expected, warns, caplog):
    run = config(
        settings={"mask_layout": layout, "compatibility": [] if is_new_run else ["joint_masks"]},
        actions=spaces.MultiDiscrete([2, 2]),
        info={"action_mask": [1, 0, 0, 1]},
    )
    row = make_row(describe_env(run) if is_new_run else run)
    for seed in range(2):
        assert allowed(row.actions, row.reset(seed=seed)[1]["action_mask"]) == expected
    assert caplog.text.count("env.mask_layout=joint") == warns


def test_ambiguous_mask_needs_a_layout_in_a_new_run():
    run = config(actions=spaces.MultiDiscrete([2, 2]), info={"action_mask": [1, 0, 0, 1]})
    with pytest.raises(ValueError, match=r"env.mask_layout=joint\); set one of these"):
        describe_env(run)
    assert describe_env(config(actions=spaces.MultiDiscrete([2, 2]))).mask_layout is None


def test_run_saved_with_an_ambiguous_mask_keeps_its_layout():
    saved = describe_env(config(actions=spaces.MultiDiscrete([2, 2])))
    run = config(actions=spaces.MultiDiscrete([2, 2]), info={"action_mask": [1, 0, 0, 1]})
    row = make_row(replace(run, interface=saved.interface))
    assert allowed(row.actions, row.reset(seed=0)[1]["action_mask"]) == {(0, 1)}


def test_joint_mask_is_recognized_by_its_length():
    actions = GymActions("own", spaces.MultiDiscrete([3, 4]))
    assert allowed(actions, actions.legal(np.arange(12) == 6, "mask")) == {(1, 2)}
    with pytest.raises(ValueError, match=r"7 entries, one per value .* or 12 entries"):
        actions.legal(np.ones(5), "mask")


@pytest.mark.parametrize("size", [3, 20])
def test_choice_without_a_legal_value_is_an_error(size):
    mask = np.arange(3 * size) >= size
    row = make_row(config(actions=spaces.MultiDiscrete([size] * 3), info={"action_mask": mask}))
    with pytest.raises(ValueError, match="allows no action"):
        row.reset(seed=0)


def test_logit_bias_is_not_taken_for_a_mask():
    with pytest.raises(ValueError, match="not a bias for logits"):
        GymActions("own", spaces.Discrete(2)).legal(np.array([0.0, -np.inf]), "mask")
