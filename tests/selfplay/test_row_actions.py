"""Continuous and multi-discrete actions in self-play, replay, learner, reanalyze and agents."""

import gymnasium
import numpy as np
import pytest
import torch
from gymnasium import spaces

from muzero.config.compose import compose
from muzero.evaluation.gym_translator import GymTranslator
from muzero.learner.losses.policy import split_target
from muzero.runtime.assembly.components import Builder
from reanalyze import ReanalyzeWorker
from tests.selfplay.playing import assert_same_segments, fill

K = 6
OVERRIDES = (
    "env=pendulum",
    "debug=smoke",
    "network=mlp",
    "selfplay.num_games=4",
    "search.num_simulations=8",
    f"search.num_sampled_actions={K}",
    "replay.min_size=1",
    "reanalyze.fresh_fraction=1.0",
    "reanalyze.batch_size=8",
    "learner.batch_size=16",
)


class Locks(gymnasium.Env):
    """Five wheels with eight positions each. Each wheel set to its own index earns a reward."""

    observation_space = spaces.Box(0, 1, (1,), np.float32)
    action_space = spaces.MultiDiscrete([8] * 5)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.steps = 0
        return np.zeros(1, np.float32), {}

    def step(self, action):
        self.steps += 1
        reward = float((action == np.arange(5)).mean())
        return np.zeros(1, np.float32), reward, self.steps == 5, False, {}


gymnasium.register("Locks-v0", Locks)
LOCKS = (
    "env=gym",
    "env.id=Locks-v0",
    "env.reward_scale=1",
    "env.return_bounds=[0,5]",
    "targets.discount=0.9",
)


class Spot(gymnasium.Env):
    """One-step task that rewards pointing near the lit square of a 5x5 grid."""

    observation_space = spaces.Box(0, 1, (1, 5, 5), np.float32)
    action_space = spaces.Box(-1, 1, (2,), np.float32)

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.place = self.np_random.integers(5, size=2)
        return picture(self.place), {}

    def step(self, action):
        distance = np.abs(action - (self.place - 2) / 2).mean()
        return picture(self.place), 1 - float(distance), True, False, {}


def picture(place):
    planes = np.zeros((1, 5, 5), np.float32)
    planes[0][tuple(place)] = 1
    return planes


gymnasium.register("Spot-v0", Spot)


def make(*overrides: str):
    builder = Builder.of(compose([*OVERRIDES, *overrides]))
    return builder, builder.selfplay(), builder.replay()


@pytest.mark.parametrize("env", [(), LOCKS], ids=["box", "choices"])
@pytest.mark.parametrize("kind", ["gumbel", "puct"])
def test_policy_targets_hold_weights_and_sampled_actions(env, kind) -> None:
    builder, selfplay, replay = make(*env, f"search.kind={kind}")
    fill(selfplay, replay, 100)
    batch, form = replay.sample(32), builder.spec.actions
    assert batch.action.shape == (32, 5, *form.shape)
    weights, sampled = split_target(form, torch.from_numpy(batch.policy))
    assert sampled.shape == (32, 6, K, *form.shape)
    has_policy = torch.from_numpy(batch.policy_mask) > 0
    torch.testing.assert_close(weights.sum(-1)[has_policy], torch.ones(int(has_policy.sum())))
    # The played action is one of the sampled actions.
    played = torch.from_numpy(batch.action)[:, 0, None]
    assert (sampled[:, 0] == played).all(-1).any(-1).all()


def test_reanalyze_replaces_weights_and_actions_together() -> None:
    builder, selfplay, replay = make()
    fill(selfplay, replay, 250)
    refresher, worker = builder.refresher(), ReanalyzeWorker()
    assert refresher is not None
    refresher.model.load(builder.network().state_dict(), 7)
    lease = worker.take(replay, 8, version=7, learner_step=7)
    assert lease is not None
    result = refresher.refresh(lease.positions)
    worker.give_back(replay, lease, result)
    stored = replay.roots(lease.slot)
    np.testing.assert_array_equal(stored.policy, result.policy)
    assert (stored.policy[:, K:] != lease.positions.policy[:, K:]).any(axis=1).all()
    assert "reanalyze/policy_change" not in worker.report()
    again = refresher.refresh(lease.positions)
    np.testing.assert_array_equal(again.policy, result.policy)


@pytest.mark.medium
def test_self_play_resumes_bit_for_bit() -> None:
    explores = "selfplay.epsilon=0.5", "selfplay.held_action_rate=0.1"
    _, selfplay, replay = make(*explores)
    fill(selfplay, replay, 100)
    arrays, meta = selfplay.state()
    expected = [segment for _ in range(250) for segment in selfplay.play(0)]
    _, other, _ = make(*explores)
    assert other.restore(arrays, meta) is None
    found = [segment for _ in range(250) for segment in other.play(0)]
    assert len(expected) > 0
    assert_same_segments(found, expected)


QUICKLY = (
    "search.num_sampled_actions=16",
    "search.num_simulations=16",
    "search.value_scale=1",
    "learner.learning_rate=0.01",
    "learner.batch_size=64",
    "learner.num_unroll_steps=1",
)


def learn(builder, selfplay, replay, *, num_positions: int, num_games: int):
    """Train for 120 steps and return an agent for `num_games` games that acts without search."""
    learner = builder.learner()
    fill(selfplay, replay, num_positions)
    for step in range(120):
        learner.step(replay.sample(64))
        selfplay.model.load(learner.acting_weights(), step + 1)
        for segment in selfplay.play(step + 1):
            replay.add(segment)
    agent = builder.agent(num_games, 0)
    agent.model.load(learner.acting_weights(), 1)
    return agent


@pytest.mark.medium
def test_the_learner_finds_one_of_32768_actions() -> None:
    builder, selfplay, replay = make(
        *LOCKS,
        "network.norm=none",
        "selfplay.num_games=32",  # four games would converge on the first actions they find
        *QUICKLY,
        "replay.capacity=1000",
    )
    agent = learn(builder, selfplay, replay, num_positions=200, num_games=1)
    (action,) = agent.act(np.zeros((1, 1), np.float32))
    assert (action == np.arange(5)).mean() >= 0.8


@pytest.mark.slow
def test_resnet_learns_to_point_at_the_lit_square() -> None:
    builder, selfplay, replay = make(
        "env=gym",
        "env.id=Spot-v0",
        "env.reward_scale=1",
        "env.return_bounds=[-1,1]",
        "network=resnet_small",
        "network.num_channels=16",
        "network.num_blocks=1",
        "selfplay.num_games=64",
        *QUICKLY,
        "learner.num_steps=120",
        "replay.capacity=5000",
    )
    agent = learn(builder, selfplay, replay, num_positions=500, num_games=25)
    places = np.argwhere(np.ones((5, 5)))
    actions = agent.act(np.stack([picture(place) for place in places]))
    # Pointing at the centre, or at any other fixed point, gives at least 0.6.
    assert np.abs(actions - (places - 2) / 2).mean() < 0.3


@pytest.mark.parametrize("num_simulations", [0, 8])
def test_agent_returns_actions_in_the_environments_space(num_simulations: int) -> None:
    builder, _, _ = make()
    agent = builder.agent(4, num_simulations)
    agent.translator = GymTranslator(builder.config.env)
    env = gymnasium.make("Pendulum-v1")
    observation, info = env.reset(seed=0)
    choice = agent.choose(observation, info)
    assert env.action_space.contains(choice.action)
    assert len(choice.visits) == (K if num_simulations else 0)
    assert sum(choice.visits.values()) == num_simulations
    several = agent.act(np.stack([observation] * 5))
    assert several.shape == (5, 1) and (several == choice.action).all()


def test_replay_restores_continuous_actions() -> None:
    _, selfplay, replay = make()
    fill(selfplay, replay, 100)
    _, _, other = make()
    other.restore(*replay.state())
    left, right = replay.sample(16), other.sample(16)
    np.testing.assert_array_equal(left.action, right.action)
    np.testing.assert_array_equal(left.policy, right.policy)


def test_sampled_search_supports_discrete_actions() -> None:
    builder = Builder.of(
        compose(["experiment=tictactoe", "debug=smoke", "search=sampled", "replay.min_size=1"])
    )
    selfplay, replay = builder.selfplay(), builder.replay()
    assert selfplay.search.num_actions == 20 and builder.spec.num_actions == 9
    fill(selfplay, replay, 100)
    positions = replay.roots(np.arange(50))
    policy, has_policy = positions.policy, positions.has_policy
    assert (policy[~positions.legal] == 0).all()
    np.testing.assert_allclose(policy[has_policy].sum(1), 1, atol=1e-5)


def test_restore_rejects_a_different_num_sampled_actions():
    _, selfplay, replay = make()
    fill(selfplay, replay, 1)
    _, _, other = make("search.num_sampled_actions=9")
    with pytest.raises(ValueError, match=f"num_sampled_actions is 9, .*set it to {K}"):
        other.restore(*replay.state())
