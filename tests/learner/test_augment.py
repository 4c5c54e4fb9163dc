"""Image augmentation, compared with a pixel-by-pixel reference."""

import dataclasses

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig, ResNetConfig
from muzero.learner import Learner
from muzero.learner.augment import Augmentation, shift
from muzero.learner.inputs import Inputs, to_inputs
from muzero.learner.losses.latent import spread
from muzero.network import NetworkSpec, make_network

IMAGE = NetworkSpec(observation_shape=(2, 9, 7), observation_scale=1 / 255, num_actions=3)
BATCH, STEPS = 6, 3


@pytest.fixture
def inputs(make_batch) -> Inputs:
    """A batch of uint8 images whose next observations are copies of the first."""
    batch = make_batch(IMAGE, BATCH, STEPS, with_next_observation=True)
    frames = np.random.default_rng(1).integers(0, 256, batch.observation.shape).astype(np.uint8)
    following = np.repeat(frames[:, None], STEPS, 1)
    batch = dataclasses.replace(batch, observation=frames, next_observation=following)
    return to_inputs(batch, None, torch.device("cpu"), with_next_observation=True)


def augment(inputs: Inputs, step: int, **settings) -> Inputs:
    augmentation = Augmentation(**settings)
    return augmentation.apply(inputs, augmentation.draw(inputs, step))


def test_shift_matches_pixel_by_pixel_reference(inputs):
    offsets = torch.tensor([[-4, 4, 0, -1, 3, -3], [4, -4, 0, 2, -2, -3]])
    (shifted,) = shift(inputs.observation[None], offsets)
    assert shifted.dtype == torch.uint8
    _, _, height, width = inputs.observation.shape
    for n, image in enumerate(inputs.observation):
        for y in range(height):
            for x in range(width):
                row = min(max(y + int(offsets[0, n]), 0), height - 1)
                column = min(max(x + int(offsets[1, n]), 0), width - 1)
                assert torch.equal(shifted[n, :, y, x], image[:, row, column])
    assert torch.equal(shifted[2], inputs.observation[2])


def test_root_and_next_observations_get_one_transform_each(inputs):
    changed = augment(inputs, 5, max_shift=3, intensity=0.1)
    roots, (first, *others) = (
        changed.observation,
        changed.next_observation.unflatten(0, (STEPS, BATCH)),
    )
    for other in others:
        assert torch.equal(other, first)
    assert not torch.allclose(first, roots)
    assert changed.action is inputs.action


def test_randomness_depends_only_on_the_step(inputs):
    first, again, other = (augment(inputs, n, max_shift=4, intensity=0.05) for n in (7, 7, 8))
    assert torch.equal(first.observation, again.observation)
    assert not torch.equal(again.observation, other.observation)


def test_intensity_scales_whole_images_within_two_std(inputs):
    inputs = inputs._replace(observation=torch.full((500, 2, 9, 7), 100, dtype=torch.uint8))
    inputs = inputs._replace(next_observation=None)
    bright = augment(inputs, 0, max_shift=0, intensity=0.05).observation
    factors = bright[:, 0, 0, 0] / 100
    assert torch.equal(bright, bright[:, :1, :1, :1].expand_as(bright))
    assert factors.min() >= 0.8999 and factors.max() <= 1.1001
    assert 0.04 < factors.std() < 0.055


def test_learner_augments_only_when_configured(make_batch):
    batch = make_batch(IMAGE, BATCH, STEPS)

    def losses(**settings) -> list[float]:
        network = make_network(ResNetConfig(num_channels=4, num_blocks=1), IMAGE, 0)
        learner = Learner(network, LearnerConfig(num_unroll_steps=STEPS, **settings))
        return [learner.step(batch).metrics["loss"] for _ in range(3)]

    plain = losses()
    assert plain == losses()
    changed = losses(max_shift=2)
    assert changed == losses(max_shift=2)
    assert changed[1:] != plain[1:]  # the heads start at 0 for any input


@pytest.mark.parametrize(
    ("network", "shape", "reason"),
    [
        (MLPConfig(), (5,), "not images"),
        (MLPConfig(transition="codes", num_chance_codes=2), (2, 9, 7), "network.num_chance_codes"),
    ],
)
def test_unsupported_observations_or_networks_are_rejected(network, shape, reason):
    spec = dataclasses.replace(IMAGE, observation_shape=shape)
    with pytest.raises(ValueError, match=rf"learner.max_shift=4.*{reason}.*set both to 0"):
        Learner(make_network(network, spec, 0), LearnerConfig(max_shift=4))


def test_spread_is_one_for_uniform_directions_and_zero_for_collapse(make_batch):
    generator = torch.Generator().manual_seed(0)
    anywhere = torch.randn(2000, 64, generator=generator)
    everyone = torch.ones(2000)
    assert spread(anywhere, everyone).item() == pytest.approx(1.0, abs=0.01)
    alike = torch.rand(2000, 1, generator=generator) * anywhere[:1]
    assert spread(alike, everyone).item() == pytest.approx(0.0, abs=1e-3)
    some = (torch.arange(2000) < 500).float()
    mixed = torch.where(some[:, None] > 0, anywhere, alike)
    assert spread(mixed, some).item() == pytest.approx(spread(anywhere[:500], some[:500]).item())


def test_batch_norm_prevents_collapse_and_spread_is_logged(make_batch):
    config = MLPConfig(
        latent_size=16, hidden_sizes=[32], projection_size=32, projection_norm="batch"
    )
    network = make_network(config, IMAGE, 0)
    settings = LearnerConfig(
        num_unroll_steps=STEPS, consistency_loss_weight=2.0, learning_rate=3e-3
    )
    learner = Learner(network, settings, metrics_interval=1)
    batches = [make_batch(IMAGE, 32, STEPS, seed=s, with_next_observation=True) for s in range(4)]
    found = [learner.step(batches[step % 4]).metrics["consistency_spread"] for step in range(60)]
    assert min(found) > 0.5
