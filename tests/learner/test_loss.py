"""The loss, with and without kernels, compared with a float64 transcription of the papers."""

import dataclasses
import math
from contextlib import nullcontext

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn import functional as F

from muzero.accel.training.fusing import enable_kernels
from muzero.config.networks import MLPConfig
from muzero.learner.inputs import to_inputs
from muzero.learner.losses.cross_entropy import cross_entropy, two_hot_cross_entropy
from muzero.network import NetworkSpec, Support, make_network
from muzero.network.base import MuZeroNetwork, Unrolled
from tests.learner.small import loss_of

CPU = torch.device("cpu")
SPEC = NetworkSpec(observation_shape=(6,), num_actions=4, num_players=2, has_turn_head=True)
VALUE = Support(2.0, 9, transform=False)
REWARD = Support(10.0, 21)
WEIGHTS = {
    "value": 0.25,
    "reward": 0.7,
    "policy": 1.5,
    "consistency": 2.0,
    "latent": 0.0,
    "turn": 0.3,
    "afterstate_value": 0.6,
    "chance": 1.3,
    "commitment": 0.4,
}
NO_WEIGHTS = dict.fromkeys(WEIGHTS, 0.0)


class FakeNetwork(MuZeroNetwork):
    """Fake network whose unroll outputs are parameters, which exposes their gradients."""

    step = predict = None

    def __init__(self, batch_size: int, num_steps: int, seed: int = 0):
        super().__init__()
        generator = torch.Generator().manual_seed(seed)

        def parameter(*shape: int) -> nn.Parameter:
            return nn.Parameter(torch.randn(shape, generator=generator))

        self.spec = SPEC
        self.value_support, self.reward_support = VALUE, REWARD
        self.latents = parameter(num_steps + 1, batch_size, 6)
        self.policy_logits = parameter(num_steps + 1, batch_size, 4)
        self.value_logits = parameter(num_steps + 1, batch_size, VALUE.size)
        self.reward_logits = parameter(num_steps, batch_size, REWARD.size)
        self.turn_logits = parameter(num_steps, batch_size)

    def unroll(self, observation, action):
        return Unrolled(
            self.latents,
            self.policy_logits,
            self.value_logits,
            self.reward_logits,
            self.turn_logits,
        )

    def represent(self, observation):
        return observation

    def project(self, latent, with_predictor):
        return 2.0 * latent if with_predictor else latent + 1.0


def inputs_of(batch):
    return to_inputs(batch, None, CPU, with_next_observation=True)


def naive_two_hot(x: float, support: Support) -> list[float]:
    if support.transform:
        x = math.copysign(math.sqrt(abs(x) + 1.0) - 1.0, x) + 0.001 * x
    atoms = np.linspace(-support.max, support.max, support.size)
    x = min(max(x, -support.max), support.max)
    return [max(0.0, 1.0 - abs(x - atom) / (atoms[1] - atoms[0])) for atom in atoms]


@pytest.fixture(autouse=True, params=[nullcontext, enable_kernels], ids=["torch", "kernels"])
def backend(request):
    with request.param():
        yield


def naive_cross_entropy(logits, target) -> float:
    logits = np.asarray(logits, np.float64)
    log_total = math.log(sum(math.exp(x) for x in logits))
    return -sum(t * (x - log_total) for t, x in zip(target, logits, strict=True))


def naive_loss(network, unrolled: Unrolled, batch, weights: dict[str, float]) -> float:
    """Computes MuZero's equation 1 and the consistency and chance losses with plain loops."""
    chance = {} if unrolled.chance is None else unrolled.chance._asdict()
    part = {
        name: value.detach().numpy()
        for name, value in (unrolled._asdict() | chance).items()
        if isinstance(value, torch.Tensor)
    }

    def value_loss(name: str, place: tuple[int, int], b: int, k: int) -> float:
        target = naive_two_hot(float(batch.value[b, k]), network.value_support)
        return batch.value_mask[b, k] * naive_cross_entropy(part[name][place], target)

    batch_size, num_steps = batch.action.shape
    total = 0.0
    for b in range(batch_size):
        for k in range(num_steps + 1):
            policy_loss = naive_cross_entropy(part["policy_logits"][k, b], batch.policy[b, k])
            loss = weights["policy"] * batch.policy_mask[b, k] * policy_loss
            loss += weights["value"] * value_loss("value_logits", (k, b), b, k)
            if k > 0:
                e = k - 1
                u = naive_two_hot(float(batch.reward[b, e]), network.reward_support)
                reward_loss = naive_cross_entropy(part["reward_logits"][e, b], u)
                loss += weights["reward"] * batch.reward_mask[b, e] * reward_loss
                p = 1.0 / (1.0 + math.exp(-part["turn_logits"][e, b]))
                turn_loss = -math.log(p if batch.turn[b, e] else 1.0 - p)
                loss += weights["turn"] * batch.turn_mask[b, e] * turn_loss
                if weights["consistency"] > 0.0:
                    seen, real = part["latents"][k, b] * 2.0, batch.next_observation[b, e] + 1.0
                    cosine = seen @ real / (np.linalg.norm(seen) * np.linalg.norm(real))
                    loss -= weights["consistency"] * batch.observation_mask[b, e] * cosine
                # The transition from e to k is unknown after a truncation, and absorbing after a
                # termination.
                if chance and batch.reward_mask[b, e]:
                    q_loss = value_loss("afterstate_value_logits", (e, b), b, e)
                    embedding = part["embedding"][e, b]
                    code = np.eye(len(embedding))[embedding.argmax()]
                    sigma_loss = naive_cross_entropy(part["chance_logits"][e, b], code)
                    loss += weights["afterstate_value"] * q_loss + weights["chance"] * sigma_loss
                    if e == 0 or batch.observation_mask[b, e - 1]:
                        loss += weights["commitment"] * ((code - embedding) ** 2).sum()
            total += batch.weight[b] * (loss if k == 0 else loss / num_steps)
    return total / batch_size


def test_root_weight_scales_only_the_gradients_of_the_root(make_batch):
    inputs = inputs_of(make_batch(SPEC, 7, 5, with_next_observation=True))
    fake = FakeNetwork(7, 5)
    full, fifth = (
        torch.autograd.grad(
            loss_of(fake, inputs, WEIGHTS, root_loss_weight=w).total, fake.policy_logits
        )[0]
        for w in (1.0, 0.2)
    )
    assert full[0].any()
    torch.testing.assert_close(fifth[0], 0.2 * full[0])
    torch.testing.assert_close(fifth[1:], full[1:])


@pytest.mark.parametrize("num_steps", [1, 5])
def test_loss_and_gradients_equal_those_of_the_transcription(make_batch, num_steps):
    batch = make_batch(SPEC, 7, num_steps, seed=4, with_next_observation=True)
    fake = FakeNetwork(7, num_steps)

    def naive() -> float:
        return naive_loss(fake, fake.unroll(None, None), batch, WEIGHTS)

    total = loss_of(fake, inputs_of(batch), WEIGHTS).total
    assert total.item() == pytest.approx(naive(), rel=1e-5)
    total.backward()
    rng = np.random.default_rng(0)
    for _, parameter in fake.named_parameters():
        flat, gradient = parameter.data.view(-1), parameter.grad.view(-1)
        for i in rng.integers(0, len(flat), 6).tolist():
            before = flat[i].item()
            flat[i] = before + 0.01
            above = naive()
            flat[i] = before - 0.01
            below = naive()
            flat[i] = before
            assert gradient[i].item() == pytest.approx((above - below) / 0.02, rel=2e-3, abs=2e-5)


def test_no_gradient_flows_into_the_observed_side_of_the_consistency(make_batch):
    spec = dataclasses.replace(SPEC, has_turn_head=False)
    config = MLPConfig(latent_size=5, hidden_sizes=[8], projection_size=4)
    network = make_network(config, spec, 0)
    batch = make_batch(spec, 4, 2, with_next_observation=True)
    loss = loss_of(network, inputs_of(batch), NO_WEIGHTS | {"consistency": 1.0})
    loss.total.backward()
    assert network.simsiam.predictor[0].weight.grad.any()
    # The gradient must come only from the unrolled side, although the loss also depends on the
    # observed side.
    observed = network.project(
        network.represent(torch.from_numpy(batch.next_observation).transpose(0, 1).flatten(0, 1)),
        False,
    ).detach()
    predicted = network.project(loss.unrolled.latents[1:].flatten(0, 1), True).unflatten(0, (2, 4))
    cosine = F.cosine_similarity(predicted, observed.unflatten(0, (2, 4)), dim=-1)
    torch.testing.assert_close(loss.parts["consistency"].each, -cosine)


@pytest.mark.parametrize("size", [1, 3, 64, 65, 1000])
def test_cross_entropy_equals_torch_and_has_its_gradient(size):
    generator = torch.Generator().manual_seed(size)
    logits = (torch.randn(2, 5, size + 3, generator=generator) * 5.0).requires_grad_()
    target = torch.rand(2, 5, size, generator=generator)
    target /= target.sum(-1, keepdim=True)
    target[0, 0] = 0.0  # an empty target has neither loss nor gradient
    scale = torch.rand(2, 5, generator=generator)
    view = logits[..., 2 : 2 + size]
    total, losses = cross_entropy(view, target, scale)
    (3.0 * total).backward()
    gradient, logits.grad = logits.grad, None

    expected = -(target * F.log_softmax(view, -1)).sum(-1)
    torch.testing.assert_close(losses, expected, rtol=1e-5, atol=1e-6)
    torch.testing.assert_close(total, (expected * scale).sum())
    (3.0 * expected * scale).sum().backward()
    torch.testing.assert_close(gradient, logits.grad, rtol=1e-4, atol=1e-6)
    assert gradient[0, 0].count_nonzero() == 0


@pytest.mark.parametrize(
    "support", [Support(2.0, 9, transform=False), Support(3.0, 33), Support(300.0, 601)]
)
def test_two_hot_cross_entropy_equals_the_dense_one(support):
    logits = torch.randn(11, support.size, requires_grad=True)
    scalar, scale = torch.linspace(-30.0, 30.0, 11), torch.rand(11)
    total, losses = two_hot_cross_entropy(logits, scalar, scale, support)
    total.backward()
    gradient, logits.grad = logits.grad, None
    expected = -(support.encode(scalar) * F.log_softmax(logits, -1)).sum(-1)
    (expected * scale).sum().backward()
    torch.testing.assert_close(losses, expected, rtol=1e-5, atol=1e-5)
    torch.testing.assert_close(gradient, logits.grad, rtol=1e-4, atol=1e-6)


@pytest.mark.parametrize("size", [3, 101])
def test_a_nan_in_logits_or_target_reaches_the_loss(size):
    scale = torch.ones(3)
    logits = torch.randn(3, size)
    logits[1, 2] = math.nan
    _, losses = cross_entropy(logits, torch.full((3, size), 1 / size), scale)
    assert losses.isnan().tolist() == [False, True, False]
    scalar = torch.tensor([0.0, 0.5, math.nan])
    _, losses = two_hot_cross_entropy(logits, scalar, scale, Support(1.0, size))
    assert losses.isnan().tolist() == [False, True, True]
