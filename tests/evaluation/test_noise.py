"""`evaluation.noise` varies the agent's moves, reproducibly for a given seed."""

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.runtime.assembly.components import Builder


def actions(kind, noise, *, seeds=(0,), count=40):
    """Return an untrained agent's actions at 32 identical positions, `count` times per seed."""
    config = compose(
        ["env=gym", "env.id=CartPole-v1", f"search={kind}", f"evaluation.noise={noise}"]
    )
    agent = Builder.of(config).agent(32)
    observation = np.zeros((32, *Builder.of(config).spec.observation_shape), np.float32)
    played = []
    for seed in seeds:
        agent.reseed(seed)
        played.append([agent.act(observation).tolist() for _ in range(count)])
    return played


@pytest.mark.medium
@pytest.mark.parametrize("kind", ["gumbel", "puct"])
def test_equally_good_moves_vary_only_with_noise(kind):
    (plain,) = actions(kind, 0)
    assert len({action for call in plain for action in call}) == 1
    first, again, other = actions(kind, 0.5, seeds=(1, 1, 2))
    assert first == again != other
    share = np.mean(first)
    assert 0.2 < share < 0.8


HANDS = ("env.id=tests.selfplay.hands:Hands-v0", "env.num_players=2", "env.return_bounds=[-1,1]")


@pytest.mark.parametrize(("env", "is_noisy"), [(("env.id=CartPole-v1",), True), (HANDS, False)])
def test_noise_is_on_by_default_only_for_single_player(env, is_noisy):
    builder = Builder.of(compose(["env=gym", *env]))
    agent = builder.agent(32)
    observation = np.zeros((32, *builder.spec.observation_shape), np.float32)
    played = {tuple(agent.act(observation).tolist()) for _ in range(10)}
    assert (len(played) > 1) == is_noisy


def test_value_belongs_to_the_sampled_move():
    config = compose(["env=gym", "env.id=CartPole-v1", "search=puct", "evaluation.noise=1"])
    builder = Builder.of(config)
    agent, network = builder.agent(32, 5), builder.network()
    generator = torch.Generator().manual_seed(0)
    for parameter in network.parameters():  # a new network gives every move the same value
        torch.nn.init.normal_(parameter, std=0.1, generator=generator)
    agent.model.load(network.state_dict(), 1)
    observation = np.zeros((32, *builder.spec.observation_shape), np.float32)
    decision = agent.actor.decide(observation, np.ones((32, 2), np.bool_))
    qvalues = decision.searched.output.qvalues
    assert len(set(decision.values.tolist())) == 2
    np.testing.assert_array_equal(decision.values, qvalues[np.arange(32), decision.actions])
