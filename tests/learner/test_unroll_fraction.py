"""`learner.unroll_fraction` leaves the steps after the root out for a part of each batch."""

from dataclasses import replace

import numpy as np
import pytest
import torch

import muzero
from muzero.config.checks.effect import warnings
from muzero.learner import AuxiliaryLoss
from muzero.learner.context import Context
from muzero.learner.inputs import Inputs
from muzero.learner.losses.registry import make_objective
from muzero.learner.target import bootstrap_arrays
from muzero.runtime.assembly.replays import make_replay
from tests.accel.test_legal_heads import randomized
from tests.learner.test_contrast import IMAGE, random_batch
from tests.train.test_algorithm import adapted
from tests.train.test_boards import TIC_TAC_TOE, builder
from tests.train.test_long_games import AMAZONS, PIG, SHORT, random_moves

SIZE = 8
STEPS = 2
UNROLLED = 3


class ValueSize(AuxiliaryLoss):
    """Has no mask of its own, and is above 0 for outputs of 0."""

    def forward(self, network, unrolled, inputs):
        loss = 1.0 + unrolled.value_logits.square().sum(2)
        return loss, torch.ones_like(loss)


def random_inputs(command):
    seen, action, following, stays = (each[:SIZE] for each in random_moves(command, 2))
    rng = torch.Generator().manual_seed(0)
    policy = torch.rand(STEPS + 1, SIZE, builder(command).spec.num_actions, generator=rng)
    value = torch.rand(STEPS + 1, SIZE, generator=rng)
    return Inputs(
        observation=seen,
        next_observation=torch.cat([following] * STEPS),
        action=action.repeat(STEPS, 1),
        reward=value[1:] - 0.5,
        value=value,
        policy=policy / policy.sum(2, keepdim=True),
        turn=stays.float().repeat(STEPS, 1),
        weight=value[0],
        legal=(policy[0] > 0.5).float(),
        **dict.fromkeys(("value_mask", "policy_mask"), torch.ones_like(value)),
        **dict.fromkeys(("reward_mask", "turn_mask", "observation_mask"), torch.ones(STEPS, SIZE)),
    )


def loss_of(command, network, inputs, fraction):
    config = replace(builder(command).config.learner, unroll_fraction=fraction)
    objective = make_objective(Context(network, config))
    inputs = objective.prepare(inputs)
    loss = objective.loss(inputs)
    return loss, objective.metrics(loss, inputs)


@pytest.mark.medium
@pytest.mark.parametrize("command", [AMAZONS, PIG, "env=open_spiel env.game=clobber"])
def test_gradients_and_metrics_are_those_of_masked_steps(command):
    network = randomized(builder(command).network().eval())
    inputs = random_inputs(command)
    masks = {
        name: x.clone() for name, x in inputs._asdict().items() if "_mask" in name and x is not None
    }
    for mask in masks.values():
        mask[-STEPS:, UNROLLED:] = 0.0

    found, metrics = loss_of(command, network, inputs, 0.3)
    expected, expected_metrics = loss_of(command, network, inputs._replace(**masks), 1.0)
    assert len(found.unrolled.change.turn) == UNROLLED
    torch.testing.assert_close(metrics, expected_metrics, atol=1e-4, rtol=1e-4)
    weights = list(network.parameters())
    gradients = [
        torch.autograd.grad(x.total, weights, allow_unused=True) for x in (found, expected)
    ]
    torch.testing.assert_close(*gradients, atol=1e-4, rtol=1e-3)


def test_auxiliary_losses_skip_the_steps_that_were_not_computed():
    network = builder(TIC_TAC_TOE).network().eval()
    network.auxiliary_losses["size"] = ValueSize(1.0)
    inputs = random_inputs(TIC_TAC_TOE)._replace(weight=torch.ones(SIZE))
    part = loss_of(TIC_TAC_TOE, network, inputs, 0.3)[0].parts["size"]
    assert part.mask.sum(1).tolist() == [SIZE, UNROLLED, UNROLLED]
    assert part.total.item() == pytest.approx(1.0 + UNROLLED / SIZE)


def test_the_target_network_skips_them_too():
    batch = replace(
        random_batch(IMAGE, 4, 1, seed=0),
        bootstrap_observation=np.zeros((4, 2, 1)),
        bootstrap_discount=np.ones((4, 2), np.float32),
    )
    assert bootstrap_arrays(batch, None, 1)["bootstrap_index"].tolist() == [0, 1, 2, 3, 4]
    assert batch.bootstrap_discount.all()


@pytest.mark.medium
def test_unrolled_samples_come_from_the_whole_buffer():
    made = builder(f"{TIC_TAC_TOE} learner.unroll_fraction=0.125")
    replay = make_replay(made.config, made.spec, insert_quantum=1, seed=np.random.SeedSequence(0))
    selfplay = made.selfplay(num_games=32)
    for _ in range(20):
        for segment in selfplay.play(0):
            replay.add(segment)
    slots = np.array([replay.draw(64).slot for _ in range(100)])
    assert slots[:, :8].mean() == pytest.approx(slots.mean(), rel=0.1)


def test_only_offline_runs_with_the_rules_unroll_a_part(tmp_path):
    games = tmp_path / "games.txt"
    games.write_text("0 3 1 4 2\n")
    offline = f"{TIC_TAC_TOE} data.offline=true data.paths={games}"
    assert adapted(offline).learner.unroll_fraction == 1.0
    assert adapted(f"{TIC_TAC_TOE} search.dynamics=rules").learner.unroll_fraction == 1.0
    config = adapted(f"{offline} search.dynamics=rules")
    assert config.learner.unroll_fraction == 0.125
    assert any("unroll_fraction=0.125 has no effect" in x for x in warnings(config, num_players=1))


@pytest.mark.medium
def test_a_run_with_the_rules_still_learns_a_model_to_search(tmp_path):
    settings = "search.dynamics=rules learner.unroll_fraction=0.125"
    settings += " learner.num_steps=150 learner.batch_size=64"
    run = muzero.train(*f"{TIC_TAC_TOE} {SHORT} {settings} run_dir={tmp_path}/run".split())
    exact = run.metrics["learner/exact_frames"]
    assert exact[np.isfinite(exact)][-1] > 0.9
