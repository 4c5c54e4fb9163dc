"""The benchmark against cpprb gives both buffers the same task."""

import importlib.util
import sys
from pathlib import Path

import numpy as np
import pytest

pytest.importorskip("cpprb")
SCRIPTS = Path(__file__).parents[2] / "scripts"


def load(name: str):
    spec = importlib.util.spec_from_file_location(name, SCRIPTS / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module
    spec.loader.exec_module(module)
    return module


def test_both_buffers_store_the_same_items_and_sample_the_same_distribution():
    from muzero.envs.base import EnvSpec

    bench, baseline = load("bench_replay"), load("baselines/rival_cpprb")
    spec = EnvSpec(
        name="items",
        frame_shape=(8,),
        frame_dtype=np.dtype(np.uint8),
        num_stacked_frames=1,
        num_actions=baseline.NUM_ACTIONS,
        num_players=1,
        turn_order="single",
    )
    sides = baseline.Ours(spec, 64, bench.make_segment), baseline.Cpprb(8, 64)
    rng = np.random.default_rng(0)
    items = {}
    for number in range(6):  # enough to wrap around
        block = {
            "obs": np.full((16, 8), number, np.uint8) * 16 + np.arange(16, dtype=np.uint8)[:, None],
            "act": rng.integers(0, 4, 16),
            "rew": rng.normal(size=16).astype(np.float32),
        }
        items |= {
            int(obs[0]): (int(act), float(rew))
            for obs, act, rew in zip(block["obs"], block["act"], block["rew"], strict=True)
        }
        for side in sides:
            side.insert(side.prepare(block))
    frequencies, weights = [], []
    for side in sides:
        seen = np.zeros(256)
        batch = side.sample(64)
        # An item's error is its number, read from the observation, because the two buffers may use
        # different slots.
        for _ in range(40):
            side.update(batch, batch["obs"][:, 0].astype(np.float32))
            batch = side.sample(64)
        weight = {}
        for _ in range(300):
            batch = side.sample(64)
            names = batch["obs"][:, 0]
            assert {name: items[int(name)] for name in names} == {
                name: (int(act), float(rew))
                for name, act, rew in zip(
                    names, batch["act"].reshape(-1), batch["rew"].reshape(-1), strict=True
                )
            }
            np.add.at(seen, names, 1)
            relative = batch["weights"] / batch["weights"][names == names.max()][0]
            weight |= dict(
                zip(names.tolist(), (relative * names.max() ** -0.24).tolist(), strict=True)
            )
        frequencies.append(seen / seen.sum())
        weights.append(weight)
    assert (
        set(np.flatnonzero(frequencies[0]))
        == set(np.flatnonzero(frequencies[1]))
        == set(range(32, 96))
    )
    expected = np.arange(256) ** baseline.ALPHA * (frequencies[0] > 0)
    for seen in frequencies:
        np.testing.assert_allclose(seen, expected / expected.sum(), atol=0.003)
    for weight in weights:
        for name, value in weight.items():
            assert value == pytest.approx(name ** (-baseline.ALPHA * baseline.BETA), rel=1e-3)
