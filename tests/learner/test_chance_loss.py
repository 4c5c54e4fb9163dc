"""The chance loss, compared with a float64 transcription of the paper, and its gradient flow."""

import dataclasses
import math

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.learner import Learner
from muzero.learner.inputs import to_inputs
from muzero.learner.losses.chance import edge_mask, following_observations
from muzero.network import MuZeroNetwork
from tests.learner.small import loss_of
from tests.learner.test_loss import CPU, NO_WEIGHTS, SPEC, WEIGHTS, inputs_of, naive_loss
from tests.network.small import moved

NUM_CODES = 5
CONFIG = MLPConfig(
    latent_size=8,
    hidden_sizes=[12],
    transition="codes",
    num_chance_codes=NUM_CODES,
    value_support_max=2.0,
    value_support_size=9,
    reward_support_max=10.0,
    reward_support_size=21,
    support_transform=False,
    projection_size=4,
)
WITHOUT_CONSISTENCY = WEIGHTS | {"consistency": 0.0}


def make(seed: int = 0) -> MuZeroNetwork:
    return moved(CONFIG, SPEC, seed)


def expected_loss(network, batch) -> float:
    inputs = inputs_of(batch)
    following = following_observations(inputs)
    unrolled = network.unroll_codes(inputs.observation, inputs.action, following)
    return naive_loss(network, unrolled, batch, WITHOUT_CONSISTENCY)


@pytest.mark.parametrize("seed", range(3))
def test_loss_matches_the_paper(make_batch, seed: int) -> None:
    batch = make_batch(SPEC, seed=seed, with_next_observation=True)
    network = make(seed)
    loss = loss_of(network, inputs_of(batch), WITHOUT_CONSISTENCY)
    assert loss.total.item() == pytest.approx(expected_loss(network, batch), rel=1e-5)


def test_observations_after_termination_are_zero(make_batch) -> None:
    batch = make_batch(SPEC, with_next_observation=True)
    inputs = inputs_of(batch)
    following = following_observations(inputs)
    for k in range(3):
        for b in range(8):
            expected = batch.next_observation[b, k] * batch.observation_mask[b, k]
            np.testing.assert_array_equal(following[k, b].numpy(), expected)
    assert 0 < (batch.observation_mask == 0).sum() < batch.observation_mask.size
    images = dataclasses.replace(batch, next_observation=np.full((8, 3, 2, 3, 3), 200, np.uint8))
    following = following_observations(inputs_of(images))
    assert following.dtype == torch.float32 and following.shape == (3, 8, 2, 3, 3)


def test_edge_mask_includes_the_final_move_and_nothing_after_it(make_batch) -> None:
    """The samples continue, terminate with move 1, and are truncated at position 2.

    Reward masks stay 1 after a termination. No move is known from a truncated position.
    """
    batch = make_batch(SPEC, batch_size=3, with_next_observation=True)
    batch = dataclasses.replace(
        batch,
        observation_mask=np.array([[1, 1, 1], [1, 0, 0], [1, 1, 0]], np.float32),
        reward_mask=np.array([[1, 1, 1], [1, 1, 1], [1, 1, 0]], np.float32),
    )
    assert edge_mask(inputs_of(batch)).T.tolist() == [[1, 1, 1], [1, 1, 0], [1, 1, 0]]


@pytest.mark.parametrize(
    ("weight", "moved"),
    [
        # sigma's loss must not make the codes easier to predict, and the commitment loss trains
        # only the encoder.
        ("chance", {"representation", "action", "afterstate", "dynamics", "code"}),
        ("commitment", {"encoder"}),
        (
            "afterstate_value",
            {"representation", "action", "afterstate", "dynamics", "code", "encoder"},
        ),
        ("reward", {"representation", "action", "afterstate", "dynamics", "code", "encoder"}),
    ],
)
def test_each_term_trains_only_its_layers(make_batch, weight: str, moved: set[str]) -> None:
    """Later steps backpropagate into earlier codes, but sigma's target code is a constant."""
    batch = make_batch(SPEC, with_next_observation=True, num_steps=1 if weight == "chance" else 3)
    network = make()
    loss_of(network, inputs_of(batch), NO_WEIGHTS | {weight: 1.0}).total.backward()
    found = {
        name.partition(".")[0].partition("_")[0]
        for name, parameter in network.named_parameters()
        if parameter.grad is not None and bool(parameter.grad.abs().max() > 0)
    }
    if weight == "chance":
        moved = moved - {"dynamics", "code"}  # with one step, nothing follows the code
    assert found == moved


def test_batch_without_next_observations_is_rejected(make_batch) -> None:
    learner = Learner(make(), LearnerConfig(num_unroll_steps=3))
    with pytest.raises(ValueError, match=r"chance codes.*with_next_observation=True"):
        learner.step(make_batch(SPEC))
    inputs = to_inputs(make_batch(SPEC), None, CPU, with_next_observation=False)
    with pytest.raises(ValueError, match="so it needs the observations"):
        loss_of(make(), inputs, WEIGHTS)


def test_learner_weights_and_logs_the_chance_terms(make_batch) -> None:
    batch = make_batch(SPEC, with_next_observation=True)
    weights = {f"{name}_loss_weight": weight for name, weight in WITHOUT_CONSISTENCY.items()}
    network = make()
    expected = expected_loss(network, batch)
    metrics = Learner(network, LearnerConfig(num_unroll_steps=3, **weights)).step(batch).metrics
    assert metrics["loss"] == pytest.approx(expected, rel=1e-5)
    names = ("afterstate_value_loss", "chance_loss", "commitment_loss")
    assert all(metrics[name] > 0 for name in names)
    assert 0 <= metrics["code_entropy"] <= math.log(NUM_CODES) + 1e-6
    assert 0 < metrics["chance_entropy"] <= math.log(NUM_CODES) + 1e-6


def test_consistency_loss_works_with_chance_codes(make_batch) -> None:
    batch = make_batch(SPEC, with_next_observation=True)
    loss = loss_of(make(), inputs_of(batch), WEIGHTS)
    plain = loss_of(make(), inputs_of(batch), WITHOUT_CONSISTENCY)
    mask, weight = batch.observation_mask, batch.weight[:, None]
    added = 2.0 * (mask * weight * loss.parts["consistency"].each.numpy().T).sum() / 3 / 8
    assert loss.total.item() - plain.total.item() == pytest.approx(added, rel=1e-4)
