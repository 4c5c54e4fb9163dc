"""Learns a coin whose bias depends on the action: codes, probabilities, values and search."""

import numpy as np
import pytest
import torch

from mcts import Search, SearchSettings, run
from muzero.config.learner import LearnerConfig
from muzero.config.networks import MLPConfig
from muzero.inference.stochastic import StochasticLocalModel
from muzero.learner import Learner
from muzero.learner.losses.chance import following_observations
from muzero.network import NetworkSpec, make_network
from muzero.network.chance import StochasticNetwork
from muzero.replay.batch import Batch
from tests.learner.test_loss import inputs_of

pytestmark = pytest.mark.medium

PROBABILITY = np.array([0.7, 0.2])
"""Probability of heads by action. The actions have the same outcomes and differ only in this."""
REWARD = np.array([1.0, 4.0])
"""Reward of any second move, which ends the game, after heads and after tails."""
EXPECTED = PROBABILITY * REWARD[0] + (1 - PROBABILITY) * REWARD[1]
SPEC = NetworkSpec(observation_shape=(3,), num_actions=2)
START = torch.eye(3)[2:]


def toss(rng: np.random.Generator, size: int) -> Batch:
    """Returns a batch of two-move games with `K = 2`, terminal after the second move."""
    action = rng.integers(2, size=(size, 2))
    tails = (rng.random(size) >= PROBABILITY[action[:, 0]]).astype(int)
    seen = np.eye(3, dtype=np.float32)
    ones, return_ = np.ones((size, 2), np.float32), REWARD[tails].astype(np.float32)
    zeros = np.zeros(size, np.float32)
    return Batch(
        observation=seen[np.full(size, 2)],
        next_observation=np.stack([seen[tails], seen[tails]], axis=1),
        action=action,
        reward=np.stack([zeros, return_], axis=1),
        reward_mask=ones,
        value=np.stack([return_, return_, zeros], axis=1),
        value_mask=np.ones((size, 3), np.float32),
        policy=np.full((size, 3, 2), 0.5, np.float32),
        policy_mask=np.array([[1.0, 1.0, 0.0]], np.float32).repeat(size, 0),
        turn=0 * ones,
        turn_mask=0 * ones,
        observation_mask=np.array([[1.0, 0.0]], np.float32).repeat(size, 0),
        bootstrap_observation=None,
        bootstrap_discount=None,
        weight=np.ones(size, np.float32),
        slot=np.arange(size),
        generation=np.zeros(size, np.int64),
        root_value=zeros,
        behaviour_version=np.zeros(size, np.int32),
        target_version=np.zeros(size, np.int32),
    )


@torch.no_grad()
def codes_of(network: StochasticNetwork) -> torch.Tensor:
    """Returns the one-hot codes `[2, M]` of heads and tails, which are the same in every game."""
    batch = inputs_of(toss(np.random.default_rng(9), 256))
    following = following_observations(batch)
    unrolled = network.unroll_codes(batch.observation, batch.action, following)
    assert unrolled.chance is not None
    found = [
        torch.unique(unrolled.chance.code[0, following[0, :, outcome] == 1], dim=0)
        for outcome in range(2)
    ]
    assert [len(codes) for codes in found] == [1, 1]
    return torch.cat(found)


@pytest.fixture(scope="module", params=[1, 2])
def network(request) -> StochasticNetwork:
    config = MLPConfig(
        transition="codes",
        num_chance_codes=16,
        latent_size=16,
        hidden_sizes=[32],
        value_support_max=5.0,
        reward_support_max=5.0,
        support_transform=False,
    )
    network = make_network(config, SPEC, request.param)
    assert isinstance(network, StochasticNetwork)
    learner = Learner(
        network,
        LearnerConfig(
            num_steps=350,
            num_unroll_steps=2,
            learning_rate=1e-2,
            weight_decay=0.0,
            value_loss_weight=1.0,
            afterstate_value_loss_weight=1.0,
        ),
        metrics_interval=1000,
    )
    rng = np.random.default_rng(request.param)
    for _ in range(350):
        learner.step(toss(rng, 256))
    return network.eval()


@torch.no_grad()
def test_codes_distinguish_outcomes_and_sigma_matches_their_probabilities(network) -> None:
    codes = codes_of(network).argmax(1).tolist()
    assert codes[0] != codes[1]
    afterstate = network.afterstate(network.represent(START.expand(2, 3)), torch.tensor([0, 1]))
    chance_logits, value_logits = network.predict_afterstate(afterstate)
    sigma = torch.softmax(chance_logits, 1).numpy()
    np.testing.assert_allclose(sigma[:, codes[0]], PROBABILITY, atol=0.06)
    np.testing.assert_allclose(sigma[:, codes[1]], 1 - PROBABILITY, atol=0.06)
    q = network.value_support.decode(value_logits).numpy()
    np.testing.assert_allclose(q, EXPECTED, atol=0.2)


@torch.no_grad()
def test_each_code_leads_to_the_value_of_its_outcome(network) -> None:
    codes = codes_of(network)
    latent = network.represent(START.expand(2, 3))
    for action in range(2):
        afterstate = network.afterstate(latent, torch.tensor([action, action]))
        following, reward_logits, _ = network.outcome(afterstate, codes)
        value = network.value_support.decode(network.predict(following)[1])
        np.testing.assert_allclose(value.numpy(), REWARD, atol=0.25)
        reward = network.reward_support.decode(reward_logits)
        np.testing.assert_allclose(reward.numpy(), 0.0, atol=0.1)


@pytest.mark.parametrize("kind", ["puct", "gumbel"])
def test_the_search_prefers_the_better_odds(network, kind: str) -> None:
    settings = SearchSettings(
        kind=kind,
        num_simulations=64,
        num_chance_outcomes=16,
        max_depth=4,  # two moves, which is all there is to learn
    )
    model = StochasticLocalModel(network, batch_size=1, num_nodes=65, discount=1.0)
    search = Search(settings, batch_size=1, num_actions=2)
    root = model.roots(START.numpy())
    output = run(search, model, root, np.ones((1, 2), bool))
    assert output.best_action.tolist() == [1]
    assert output.policy[0, 1] > 0.6
    assert output.qvalues[0, 1] == pytest.approx(EXPECTED[1], abs=0.3)
    assert output.qvalues[0, 0] == pytest.approx(EXPECTED[0], abs=0.4)
