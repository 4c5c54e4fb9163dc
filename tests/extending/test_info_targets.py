"""Entries of an environment's `info` reach an auxiliary loss, aligned with the actions."""

from contextlib import closing
from typing import ClassVar

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces
from torch import nn

import muzero
from muzero.config.environments import GymConfig
from muzero.envs.check import check_env
from muzero.envs.registry import describe_env, make_env
from muzero.learner import AuxiliaryLoss
from muzero.migration.parts import segment_columns
from muzero.network import EncoderNetwork
from muzero.replay.segment_block import SegmentBlock
from muzero.runtime.players import open_checkpoint
from tests.extending.networks import IN_PROCESS
from tests.replay.test_buffer import image_segment

FACTORY = f"{__name__}:Counter"
SETTINGS = (
    *IN_PROCESS,
    "env.info_keys=[action,grid]",
    "env.stochastic=false",
    "env.action_repeat=1",
    "selfplay.segment_length=2",
    "targets.td_steps=1",
    "learner.num_unroll_steps=3",
    "learner.schedule=constant",
)


class Counter(gymnasium.Env):
    """Counts steps. Action 0 terminates from step 3 on, and step 9 truncates."""

    observation_space = spaces.Box(0, 9, (1,), np.float32)
    action_space = spaces.Discrete(3)

    def __init__(self, fault=None):
        self.fault = fault

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.count = 0
        return np.zeros(1, np.float32), {}

    def step(self, action):
        self.count += 1
        info = {"action": action, "grid": np.full((2, 3), self.count, np.uint8)}
        if self.count == 2 and self.fault == "raise":
            raise RuntimeError("the simulator crashed")
        if self.count == 2 and self.fault == "missing":
            del info["grid"]
        elif self.count == 2 and self.fault is not None:
            info["grid"] = {"shape": [1, 2], "nan": np.full((2, 3), np.nan), "text": "1"}[
                self.fault
            ]
        terminated = self.count >= 3 and action == 0
        return np.array([self.count], np.float32), 1.0, terminated, self.count == 9, info


class Verify(AuxiliaryLoss):
    """Asserts that the targets belong to their steps, in whichever process the learner runs."""

    info_keys = ("action", "grid")
    masks: ClassVar[list] = []

    def __init__(self, latent_size):
        super().__init__()
        self.head = nn.Linear(latent_size, 1)

    def forward(self, network, unrolled, inputs):
        real = inputs.info_mask.bool()
        count = inputs.observation[:, 0] + torch.arange(1, len(real) + 1)[:, None]
        assert inputs.info["grid"].shape == (*real.shape, 2, 3)
        assert (inputs.info["grid"][real] == count[real][:, None, None]).all()
        assert (inputs.info["action"][real] == inputs.action[real]).all()
        Verify.masks.append((real, inputs.reward > 0, count))
        error = self.head(unrolled.latents[1:])[..., 0] - inputs.info["action"]
        return error.square(), inputs.info_mask


class Verifying(EncoderNetwork):
    def __init__(self, spec, **options):
        super().__init__(spec, encoder=nn.Flatten(), num_features=1, **options)
        self.auxiliary_losses["verify"] = Verify(self.latent_shape[0])


def train(folder, *settings):
    return muzero.train(*SETTINGS, *settings, f"run_dir={folder}", env=Counter, network=Verifying)


def config(**options):
    options = {"info_keys": ["action", "grid"]} | options
    return GymConfig(id="Counter", name="Counter", factory=FACTORY, **options)


@pytest.mark.medium
def test_targets_reach_the_loss_and_survive_a_resume(tmp_path):
    Verify.masks.clear()
    whole = train(tmp_path / "whole")
    # Every real step has a reward, including the last of an episode.
    assert all(torch.equal(real, rewarded) for real, rewarded, _ in Verify.masks)
    assert not all(real.all() for real, _, _ in Verify.masks)
    half = train(tmp_path / "half", "learner.num_steps=2")
    resumed = muzero.train(f"resume={half.folder}", "learner.num_steps=4")
    first, second = (open_checkpoint(run.folder).tensors("acting") for run in (whole, resumed))
    torch.testing.assert_close(first, second, atol=0, rtol=0)


def test_step_that_raised_is_masked_out(tmp_path):
    Verify.masks.clear()
    run = train(tmp_path / "run", "env.kwargs.fault=raise", "env.max_restarts=9999")
    assert all(torch.equal(real, count == 1) for real, _, count in Verify.masks)
    assert np.nanmax(run.metrics["learner/verify_loss"]) > 0


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::ResourceWarning")  # from Ray's files and processes
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.parametrize(
    "setting",
    [
        "runtime.overlap=true",
        "env.vectorization=async",
        pytest.param("runtime=ray", marks=pytest.mark.ray),
    ],
)
def test_targets_cross_processes(tmp_path, setting):
    settings = [each for each in SETTINGS if not each.startswith("runtime.overlap")]
    run = muzero.train(*settings, setting, f"run_dir={tmp_path}/r", env=Counter, network=Verifying)
    assert np.nanmax(run.metrics["learner/verify_loss"]) > 0


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ("missing", r"names 'grid'.* at step 2 .* only the keys \['action'\]"),
        ("shape", r"shape \[2\] at step 2 .* had \[2, 3\]"),
        ("nan", "must be finite numbers"),
        ("text", "must be finite numbers"),
    ],
)
def test_bad_entry_is_explained(fault, message):
    with closing(make_env(describe_env(config(kwargs={"fault": fault})), 1)) as env:
        env.reset(0)
        assert env.step(np.array([2])).info.tolist() == [[2, 1, 1, 1, 1, 1, 1]]
        with pytest.raises(ValueError, match=message):
            env.step(np.array([2]))


def test_bad_keys_are_rejected_before_training(tmp_path):
    assert check_env(config(), num_steps=12) == []
    with pytest.raises(ValueError, match=r"names 'gird'.* at the first step"):
        describe_env(config(info_keys=["gird"]))
    with pytest.raises(ValueError, match="distinct"):
        describe_env(config(info_keys=["grid", "grid"]))
    with pytest.raises(ValueError, match=r"env.info_keys=\[action,grid\]"):
        train(tmp_path / "run", "env.info_keys=[action]")


def test_insert_log_from_before_info_targets_is_readable():
    with closing(make_env(config(info_keys=[]), 1)) as env:
        segment = image_segment(env.spec, np.random.default_rng(0), 4)
    arrays = SegmentBlock.of([segment]).arrays
    del arrays["info"]
    (restored,) = SegmentBlock(segment_columns(arrays)).segments()
    assert restored.info.shape == (4, 0)
