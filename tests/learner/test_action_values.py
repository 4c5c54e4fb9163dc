"""Action values reach the closed-form values of small tasks, and trust only an accurate model."""

from dataclasses import replace

import numpy as np
import pytest
import torch

from mcts.base import Selection
from muzero.algorithms.action_values.network import SEARCH_TRUST, TRUST_EXPONENT
from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.envs.actions import PLAIN, ActionSpec
from muzero.inference.local import LocalModel
from muzero.learner import Learner
from muzero.network import NetworkSpec, make_network
from muzero.replay.batch import Batch
from tests.learner.small import assert_equal

SIZE, GAMMA, STATES = 32, 0.5, np.eye(3, dtype=np.float32)
LEGAL = np.ones((SIZE, 2))


def learner_of(num_actions, actions=PLAIN, *, steps=1, num_steps=400, **settings):
    spec = NetworkSpec(observation_shape=(3,), num_actions=num_actions, actions=actions)
    network = make_network(MLPConfig(action_values=True, hidden_sizes=[32]), spec, 0)
    defaults = {"learning_rate": 1e-2, "average_decay": 0.8, "target_network_interval": 2}
    config = LearnerConfig(
        **defaults | {"novelty_bonus": 0.0, "weight_decay": 0.0} | settings,
        batch_size=SIZE,
        num_unroll_steps=steps,
        num_steps=num_steps,
    )
    return Learner(network, config, discount=GAMMA, metrics_interval=num_steps - 1)


def batch_of(state, action, reward, following, continues, legal=None, is_greedy=None):
    """Builds a batch from `[B]` states and `[B, K]` steps."""
    ones, zeros = np.ones((SIZE, reward.shape[1] + 1), np.float32), np.zeros(SIZE, np.int32)
    return Batch(
        observation=STATES[state],
        next_observation=STATES[following],
        action=action,
        reward=reward.astype(np.float32),
        observation_mask=continues.astype(np.float32),
        policy_mask=ones if is_greedy is None else is_greedy.astype(np.float32),
        legal=None if legal is None else legal.astype(np.float32),
        policy=ones[..., None],
        weight=ones[:, 0],
        bootstrap_observation=None,
        bootstrap_discount=None,
        **dict.fromkeys(("value", "value_mask"), ones),
        **dict.fromkeys(("reward_mask", "turn", "turn_mask"), ones[:, 1:]),
        **dict.fromkeys(("slot", "generation", "behaviour_version", "target_version"), zeros),
        root_value=ones[:, 0],
    )


def chain(rng, scale=1.0):
    """Action 1 moves right, and leaving state 2 pays. Action 0 stays; 2 is never legal."""
    state, action = rng.integers(3, size=SIZE), rng.integers(2, size=(SIZE, 1))
    reached = state[:, None] + action
    legal = np.tile([1, 1, 0], (SIZE, 1))
    return batch_of(state, action, scale * (reached - 3.0 == 0), reached % 3, reached < 3, legal)


def train(learner, make_batch):
    rng = np.random.default_rng(0)
    for _ in range(learner.config.num_steps):
        report = learner.step(make_batch(rng))
    return report.metrics


@torch.no_grad()
def predict(network):
    output = network.initial_inference(torch.from_numpy(STATES))
    return output.policy_logits.numpy(), network.value_support.decode(output.value_logits).numpy()


@pytest.mark.medium
@pytest.mark.parametrize(
    ("scale", "imagination", "interval"),
    [(1.0, 1.0, 1), (1e4, 0.0, 1), (-0.1, 1.0, 1), (1e4, 1.0, 4)],
)
def test_values_of_a_chain_are_learned_at_any_scale(scale, imagination, interval):
    learner = learner_of(3, imagination_weight=imagination, imagination_interval=interval)
    train(learner, lambda rng: chain(rng, scale))
    logits, value = predict(learner.network)
    expected = scale * GAMMA ** np.array([2, 1, 0]) if scale > 0 else np.zeros(3)
    np.testing.assert_allclose(value, expected, atol=0.05 * abs(scale))
    assert logits[2].argmax() == int(scale > 0) and (logits.argmin(1) == 2).all()


def test_model_and_statistics_change_once_per_interval_and_critics_always():
    learner, rng = learner_of(3, imagination_interval=3), np.random.default_rng(0)
    network = learner.network
    watched = network.dynamics.bias_1, network.returns.mean, network.critic.values.bias_1
    for step in range(7):
        before = [each.detach().clone() for each in watched]
        learner.step(chain(rng))
        changed = [not torch.equal(*pair) for pair in zip(before, watched, strict=True)]
        assert changed == [step % 3 == 0, step % 3 == 0, True]


@pytest.mark.parametrize(("model_error", "is_used"), [(0.1, True), (0.2, False)])
def test_trusted_model_is_used_in_every_step(model_error, is_used):
    learner, rng = learner_of(3, imagination_interval=4), np.random.default_rng(0)
    learner.step(chain(rng))
    learner.network.errors.copy_(torch.tensor([model_error, 1.0]))  # a trust of 0.66 or 0.41
    before = learner.network.dynamics.bias_1.detach().clone()
    learner.step(chain(rng))
    assert torch.equal(before, learner.network.dynamics.bias_1) is not is_used


def test_learner_resumes_exactly_between_two_steps_of_the_model():
    whole, resumed = (learner_of(3, imagination_interval=4) for _ in range(2))
    batches = [chain(np.random.default_rng(seed)) for seed in range(9)]
    for batch in batches[:2]:
        whole.step(batch)
    resumed.restore(*whole.state())
    for batch in batches[2:]:
        whole.step(batch), resumed.step(batch)
    assert_equal(resumed.state()[0], whole.state()[0])


def test_multi_discrete_choices_are_learned_separately():
    def bandit(rng):
        state, action = rng.integers(3, size=SIZE), rng.integers([2, 3], size=(SIZE, 1, 2))
        reward = action[..., 0] + 2.0 * (action[..., 1] == state[:, None])
        return batch_of(state, action, reward, state[:, None], 0 * reward, np.ones((SIZE, 5)))

    actions = ActionSpec(choices=(2, 3))
    learner = learner_of(5, actions, num_steps=200)
    train(learner, bandit)
    logits, value = predict(learner.network)
    assert actions.most_likely(logits, np.ones((3, 5), bool)).tolist() == [[1, 0], [1, 1], [1, 2]]
    np.testing.assert_allclose(value, 3.0, atol=0.15)


@pytest.mark.medium
def test_continuous_policy_finds_the_best_action():
    best = np.array([-0.5, 0.0, 0.6])

    def bandit(rng):
        state, action = rng.integers(3, size=SIZE), rng.uniform(-1, 1, (SIZE, 1, 1))
        reward = -np.abs(action[..., 0] - best[state, None])
        return batch_of(state, action.astype(np.float32), reward, state[:, None], 0 * reward)

    learner = learner_of(2, ActionSpec(num_coordinates=1), num_steps=300)
    train(learner, bandit)
    np.testing.assert_allclose(np.tanh(predict(learner.network)[0][:, 0]), best, atol=0.12)


def test_returns_stop_before_random_actions_and_at_the_end():
    kinds = np.arange(SIZE) % 4  # whole, random third action, random second, terminal second
    is_greedy = np.array([[0, 1, 1, 0], [1, 1, 0, 1], [1, 0, 1, 1], [1, 1, 0, 0]])[kinds]
    continues = np.array([[1, 1, 1], [1, 1, 1], [1, 1, 1], [1, 0, 0]])[kinds]
    reward, zeros = np.tile([1.0, 20.0, 400.0], (SIZE, 1)), np.zeros((SIZE, 3), np.int64)
    batch = batch_of(kinds % 3, zeros, reward, zeros, continues, np.ones((SIZE, 2)), is_greedy)
    learner = learner_of(2, steps=3)
    learner.target.network.value_scale[0] = 8_000.0  # the value of every state
    # The critics start at 0, so a priority is the return.
    returns = learner.step(batch).priorities[:4]
    np.testing.assert_allclose(returns, [111 + 1_000, 11 + 2_000, 1 + 4_000, 11], rtol=1e-6)


@pytest.mark.parametrize("backend", ["auto", "torch"])
@pytest.mark.parametrize(
    ("is_on", "expected"), [(True, [111, 111, 11, 1, 111, 111]), (False, [111] * 6)]
)
def test_greedy_returns_stop_before_clearly_worse_actions(backend, is_on, expected):
    # Action 0 is the best, 1 is nearly as good, and 2 is worse unless it is the only legal one.
    kinds = np.arange(SIZE) % 6
    action = np.array([[0, 0, 0], [0, 1, 1], [0, 0, 2], [0, 2, 0], [2, 0, 0], [0, 2, 0]])[kinds]
    next_legal = np.ones((SIZE, 3, 3), np.bool_)
    next_legal[kinds == 5, 0, :2] = False
    reward = np.tile([1.0, 20.0, 400.0], (SIZE, 1))
    ones = np.ones((SIZE, 3), np.int64)
    batch = batch_of(kinds % 3, action, reward, ones, ones, legal=ones)

    learner = learner_of(3, steps=3, greedy_returns=is_on, backend=backend, optimizer="adamw")
    with torch.no_grad():
        # The state's value, and the advantages. The best action is worth 0.
        bias = learner.target.network.critic.values.layers()[-1]
        bias[..., :4] = torch.tensor([-0.2, 0.2, 0.15, -0.35])

    returns = learner.step(replace(batch, next_legal=next_legal)).priorities[:6]
    np.testing.assert_allclose(returns, expected, atol=1e-3)


@pytest.mark.parametrize("backend", ["auto", "torch"])
@pytest.mark.parametrize(("threshold", "expected"), [(None, 0.25), (0.03, 0.0)])
def test_huber_loss_learns_the_median_from_uniform_samples(backend, threshold, expected):
    zeros = np.zeros((SIZE, 1), np.int64)
    reward = np.arange(SIZE)[:, None] % 4 == 0
    batch = batch_of(zeros[:, 0], zeros, reward, zeros, zeros, LEGAL)
    settings = {"huber_threshold": threshold, "imagination_weight": 0.0, "optimizer": "adamw"}
    learner = learner_of(2, num_steps=100, backend=backend, **settings)
    train(learner, lambda rng: batch)

    errors = learner.step(batch).priorities
    np.testing.assert_allclose(errors[:2], [1.0 - expected, expected], atol=0.02)


@pytest.mark.medium
@pytest.mark.parametrize(("is_random", "low", "high"), [(False, 0.5, 1.0), (True, 0.0, 0.01)])
def test_only_a_model_that_explains_errors_is_trusted(is_random, low, high):
    def walk(rng):
        state, action = rng.integers(3, size=SIZE), rng.integers(2, size=(SIZE, 1))
        step = rng.integers(2, size=(SIZE, 1)) if is_random else action
        reached = (state[:, None] + step) % 3
        return batch_of(state, action, 1.0 * (reached == 2), reached, reached >= 0, LEGAL)

    # Critics that do not learn leave errors that a correct model can explain.
    learner = learner_of(2, value_loss_weight=float(is_random))
    assert low <= train(learner, walk)["model_trust"] <= high


@pytest.mark.medium
def test_trust_is_measured_on_old_and_new_samples_alike():
    def walk(rng):
        # A batch is ordered by age. Only its old half, in states 0 and 1, is predictable.
        is_new = np.arange(SIZE) >= SIZE // 2
        state, action = (
            np.where(is_new, 2, rng.integers(2, size=SIZE)),
            rng.integers(2, size=(SIZE, 1)),
        )
        reward = np.where(is_new[:, None], rng.choice([-1.0, 2.0], (SIZE, 1)), action)
        return batch_of(state, action, reward, state[:, None], 0 * reward, LEGAL)

    assert train(learner_of(2, value_loss_weight=0.0, num_steps=200), walk)["model_trust"] < 0.01


def test_imagined_rewards_cannot_exceed_real_returns():
    learner = learner_of(3, num_steps=20)
    train(learner, chain)
    learner.network.errors.copy_(torch.tensor([0.0, 1.0]))  # full trust
    learner.target.network.changes.mean[-1] = 1_000.0  # in a model that promises this reward
    assert learner.step(chain(np.random.default_rng(1))).metrics["loss"] < 20.0


def test_rescaling_keeps_every_value():
    learner = learner_of(3, num_steps=20)
    train(learner, chain)
    network, before = learner.network, predict(learner.network)[1]
    network.returns.mean.fill_(-7.0), network.returns.variance.fill_(900.0)
    network.rescale_values()
    assert network.value_scale.tolist() == pytest.approx([-7.0, 30.0], abs=0.01)
    np.testing.assert_allclose(predict(network)[1], before, atol=1e-4)


@pytest.mark.parametrize("trust", [0.0, 0.8])
def test_search_mixes_action_values_with_the_model_by_its_trust(trust):
    learner = learner_of(3, num_steps=20)
    train(learner, chain)
    network = learner.network.requires_grad_(False)
    network.errors.copy_(torch.tensor([1.0 - trust, 1.0]))
    model = LocalModel(network, batch_size=3, num_nodes=2, discount=GAMMA)
    model.roots(STATES)
    rows, ones = np.arange(3, dtype=np.int32), np.ones(3, np.int32)
    edge = model.recurrent(Selection(rows, 0 * ones, ones, ones))
    latent, right = network.represent(torch.from_numpy(STATES)), torch.eye(3)[[1, 1, 1]]
    direct = network.unscaled(network.critic.action_values(latent, right).mean(0))
    following, reward, continues = network.imagine(latent, right)
    modelled = reward + GAMMA * continues * network.predict(following)[1][:, 0]
    expected = torch.lerp(direct, modelled, SEARCH_TRUST * trust**TRUST_EXPONENT)
    np.testing.assert_allclose(edge.reward + edge.discount * edge.value, expected, atol=1e-5)


def test_skipped_step_changes_no_weights_or_statistics():
    learner = learner_of(3, num_steps=5)
    train(learner, chain)
    before = {name: x.clone() for name, x in learner.network.state_dict().items()}
    batch = chain(np.random.default_rng(1))
    batch.observation[0] = np.nan
    assert learner.step(batch).skipped
    assert_equal(dict(learner.network.state_dict()), before)
    assert not learner.step(chain(np.random.default_rng(2))).skipped
