import dataclasses
import math

import numpy as np
import pytest
import torch

from muzero.config.learner import LearnerConfig
from muzero.learner import Learner, TrainingDiverged
from muzero.network import make_network
from muzero.network.step_norm import shared_statistics
from tests.learner.small import (
    BOARD,
    CASES,
    FLAT,
    MLP,
    RESNET,
    assert_equal,
    learner_of,
    weights_of,
)


@pytest.mark.medium
@pytest.mark.parametrize(("config", "spec"), CASES)
@pytest.mark.parametrize("optimizer", ["adam", "adamw", "sgd"])
def test_learner_overfits_one_batch(make_batch, config, spec, optimizer):
    rate = 0.3 if optimizer == "sgd" else 0.02
    learner = learner_of(
        config, spec, optimizer=optimizer, learning_rate=rate, schedule="constant", weight_decay=0.0
    )
    batch = make_batch(spec)
    first = learner.step(batch).metrics
    for _ in range(150):
        last = learner.step(batch).metrics
    floor = last["policy_target_entropy"]
    assert last["policy_loss"] - floor < 0.6 * (first["policy_loss"] - floor)
    assert last["value_error"] < 0.4 * first["value_error"]
    assert last["explained_variance"] > 0.7


def test_metrics_match_their_definitions(make_batch):
    learner, batch = learner_of(), make_batch(FLAT)
    network = learner.network
    with torch.no_grad():
        for parameter in network.parameters():
            parameter.add_(torch.randn_like(parameter) * 0.1)
        unrolled = network.unroll(
            torch.from_numpy(batch.observation), torch.from_numpy(batch.action.T)
        )
        value = network.value_support.decode(unrolled.value_logits).numpy()
        reward = network.reward_support.decode(unrolled.reward_logits).numpy()
        log_policy = torch.log_softmax(unrolled.policy_logits, -1).numpy()
    batch.value[0, 0], batch.value_mask[0, 0] = 7.0, 1.0
    report = learner.step(batch)
    metrics = report.metrics

    def mean(x, mask):
        return (x * mask).sum() / mask.sum()

    root_error = batch.value[:, 0] - value[0]
    target, mask = batch.value[:, 0], batch.value_mask[:, 0]
    unexplained = mean((root_error - mean(root_error, mask)) ** 2, mask)
    cross_entropy = -(batch.policy * log_policy.transpose(1, 0, 2)).sum(-1)
    expected = {
        "value_error": mean(abs(root_error), mask),
        "value_mean": mean(value[0], mask),
        "value_target_mean": mean(target, mask),
        "explained_variance": 1.0 - unexplained / mean((target - mean(target, mask)) ** 2, mask),
        "reward_error": mean(abs(reward.T - batch.reward), batch.reward_mask),
        "turn_accuracy": mean((unrolled.turn_logits.numpy().T > 0) == batch.turn, batch.turn_mask),
        "turn_repeated_fraction": mean(batch.turn, batch.turn_mask),
        "policy_loss": mean(cross_entropy, batch.policy_mask),
        "policy_loss_step_2": mean(cross_entropy[:, 2], batch.policy_mask[:, 2]),
        "policy_target_entropy": mean(
            -(batch.policy * np.log(batch.policy)).sum(-1), batch.policy_mask
        ),
        "top1_agreement": mean(
            batch.policy[:, 0].argmax(-1) == log_policy[0].argmax(-1), batch.policy_mask[:, 0]
        ),
        "value_clamped_fraction": 1.0 / batch.value_mask.sum(),
        "reward_clamped_fraction": 0.0,
        "skipped_steps": 0.0,
    }
    for name, number in expected.items():
        assert metrics[name] == pytest.approx(number, rel=1e-4, abs=1e-6), name
    assert "reward_loss_step_1" in metrics and "reward_loss_step_0" not in metrics
    np.testing.assert_allclose(report.priorities, abs(root_error), rtol=1e-4, atol=1e-5)


def test_targets_outside_the_support_warn_once(make_batch, caplog):
    batch = make_batch(FLAT)
    batch.reward[:] = 1e6
    learner = Learner(
        make_network(MLP, FLAT, 0), LearnerConfig(num_unroll_steps=3), metrics_interval=1
    )
    for _ in range(3):
        learner.step(batch)
    (message,) = [r.getMessage() for r in caplog.records if "reward targets" in r.getMessage()]
    assert "100%" in message and "network.reward_support_max" in message


def test_metrics_appear_at_their_interval(make_batch):
    learner = Learner(
        make_network(MLP, FLAT, 0), LearnerConfig(num_unroll_steps=3), metrics_interval=3
    )
    seen = ["value_error" in learner.step(make_batch(FLAT)).metrics for _ in range(7)]
    assert seen == [True, False, False, True, False, False, True]
    assert set(learner.step(make_batch(FLAT)).metrics) == {
        "loss",
        "gradient_norm",
        "learning_rate",
        "skipped_steps",
    }


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_non_finite_step_changes_nothing(make_batch, config, spec):
    learner = learner_of(config, spec, average_decay=0.5)
    for seed in range(2):
        learner.step(make_batch(spec, seed=seed))
    before, acting = learner.state()[0], learner.acting_weights()
    bad = make_batch(spec)
    bad.observation[2] = math.nan
    report = learner.step(bad)
    assert report.skipped and not math.isfinite(report.metrics["loss"])
    assert report.metrics["skipped_steps"] == 1.0
    assert_equal(learner.state()[0], before)
    assert_equal(learner.acting_weights(), acting)
    assert (learner.num_steps_done, learner.num_steps_skipped) == (3, 1)
    assert not learner.step(make_batch(spec)).skipped
    assert all(bool(v.isfinite().all()) for v in learner.state()[0].values())


def test_an_infinite_gradient_of_a_finite_loss_is_caught(make_batch):
    learner = learner_of()
    before = weights_of(learner)
    handle = learner.network.action.weight.register_hook(lambda gradient: gradient * math.inf)
    report = learner.step(make_batch(FLAT))
    handle.remove()
    assert report.skipped and math.isfinite(report.metrics["loss"])
    assert_equal(weights_of(learner), before)


def test_consecutive_non_finite_steps_raise(make_batch):
    learner = learner_of(max_nonfinite_steps=3)
    good, bad = make_batch(FLAT), make_batch(FLAT)
    bad.observation[0, 0] = math.inf
    for batch in (bad, bad, good, bad, bad):
        learner.step(batch)
    before = weights_of(learner)
    with pytest.raises(TrainingDiverged) as error:
        learner.step(bad)
    text = str(error.value)
    assert "learner step 6: 3 steps in a row" in text
    assert "learner.learning_rate" in text and "observation from" in text and "to inf" in text
    assert_equal(weights_of(learner), before)
    assert learner.num_steps_skipped == 5


@pytest.mark.parametrize("name", ["reward", "value", "policy", "weight"])
@pytest.mark.parametrize("bad", [math.nan, math.inf])
def test_non_finite_targets_are_rejected_before_the_step(make_batch, name, bad):
    learner, batch = learner_of(), make_batch(FLAT)
    getattr(batch, name).flat[3] = bad
    before = weights_of(learner)
    with pytest.raises(ValueError, match=f"the {name} target of a batch has 1 entries"):
        learner.step(batch)
    assert learner.num_steps_done == 0
    assert_equal(weights_of(learner), before)


def test_gradients_are_clipped_to_their_global_norm(make_batch):
    batch = make_batch(FLAT)
    settings = {"optimizer": "sgd", "weight_decay": 0.0, "schedule": "constant"}
    updates, norms = [], []
    for limit in (0.0, 1e-3):
        learner = learner_of(max_gradient_norm=limit, learning_rate=1.0, **settings)
        before = torch.cat([p.detach().flatten().clone() for p in learner.network.parameters()])
        norms.append(learner.step(batch).metrics["gradient_norm"])
        after = torch.cat([p.detach().flatten() for p in learner.network.parameters()])
        updates.append((before - after).norm().item())
    assert norms[0] == norms[1] == pytest.approx(updates[0], rel=1e-4)
    assert updates[1] == pytest.approx(1e-3, rel=1e-3)


@pytest.mark.parametrize(("config", "spec"), CASES)
def test_bfloat16_trains_close_to_float32(make_batch, config, spec):
    losses = []
    for bfloat16 in (False, True):
        learner = learner_of(config, spec, bfloat16=bfloat16, learning_rate=0.001)
        for seed in range(5):
            report = learner.step(make_batch(spec, seed=seed))
        assert all(p.dtype == torch.float32 for p in learner.network.parameters())
        losses.append(report.metrics["loss"])
    assert losses[1] == pytest.approx(losses[0], rel=0.02)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # torch.compile warns about its own code
@pytest.mark.parametrize(("config", "spec"), CASES[:1])
def test_compiled_training_equals_plain_training(make_batch, config, spec):
    reports = []
    for compile_it in (False, True):
        learner = learner_of(config, spec, compile=compile_it)
        for seed in range(3):
            report = learner.step(make_batch(spec, seed=seed))
        reports.append(report)
    assert reports[1].metrics["loss"] == pytest.approx(reports[0].metrics["loss"], rel=1e-3)
    np.testing.assert_allclose(reports[1].priorities, reports[0].priorities, rtol=1e-2, atol=1e-3)


def test_missing_batch_data_or_projection_is_explained(make_batch):
    with pytest.raises(ValueError, match="with_next_observation=True"):
        learner_of(consistency_loss_weight=1.0).step(make_batch(FLAT))
    with pytest.raises(ValueError, match="no target network"):
        learner_of().step(make_batch(FLAT, with_bootstrap=True))
    without = dataclasses.replace(MLP, projection_size=0)
    with pytest.raises(ValueError, match=r"network.projection_size"):
        learner_of(without, consistency_loss_weight=1.0).step(
            make_batch(FLAT, with_next_observation=True)
        )


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"num_unroll_steps": 0}, "learner.num_unroll_steps is 0"),
        ({"optimizer": "rmsprop"}, "learner.optimizer is 'rmsprop'; it must be adam"),
        ({"schedule": "linear"}, "learner.schedule is 'linear'; it must be constant"),
        ({"decay_steps": 0}, "learner.decay_steps is 0; it must be at least 1"),
        ({"average_decay": 1.0}, "learner.average_decay is 1.0"),
        (
            {"target_network_interval": 0, "uses_target_network": True},
            "learner.target_network_interval is 0",
        ),
    ],
)
def test_invalid_settings_are_named(settings, message):
    with pytest.raises(ValueError, match=message):
        learner_of(**settings)


@pytest.mark.parametrize("optimizer", ["adam", "adamw", "sgd"])
def test_fused_optimizer_matches_the_plain_one_in_any_memory_layout(make_batch, optimizer):
    """Only matrices and kernels get weight decay, not biases or normalization scales."""
    settings = {"optimizer": optimizer, "schedule": "constant", "weight_decay": 0.5}
    learner, other = (learner_of(RESNET, BOARD, **settings) for _ in range(2))
    learner.step(make_batch(BOARD))
    assert other.network.dynamics_input.conv.weight.is_contiguous(memory_format=torch.channels_last)
    inputs = other.prepare(make_batch(BOARD))
    with shared_statistics(other.network, len(inputs.weight)):
        other._objective.loss(inputs).total.backward()
    gradients = {n: p.grad for n, p in other.network.named_parameters() if p.grad is not None}
    plain = make_network(RESNET, BOARD, 0)
    parameters = dict(plain.named_parameters())
    for name, gradient in gradients.items():
        parameters[name].grad = gradient.clone(memory_format=torch.contiguous_format)
    groups = [
        {"params": [p for p in parameters.values() if p.dim() > 1], "weight_decay": 0.5},
        {"params": [p for p in parameters.values() if p.dim() <= 1], "weight_decay": 0.0},
    ]
    kind = {"adam": torch.optim.Adam, "adamw": torch.optim.AdamW, "sgd": torch.optim.SGD}[optimizer]
    extra = {"momentum": 0.9} if optimizer == "sgd" else {}
    kind(groups, lr=0.01, foreach=False, **extra).step()
    for name, value in learner.network.named_parameters():
        torch.testing.assert_close(value, parameters[name], rtol=1e-5, atol=1e-6)
