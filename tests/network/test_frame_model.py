"""`FrameModel` decodes true chance outcomes, and searches what it trains."""

import numpy as np
import pytest
import torch

from muzero.config.compose import compose
from muzero.envs.registry import make_env
from muzero.runtime.assembly.components import Builder


def transitions(game, num_steps=6):
    """Returns a network with random heads, and random moves: frame, action, afterstate, next."""
    builder = Builder.of(compose([f"experiment={game}", "runtime.device=cpu"]))
    network, generator = builder.network().eval(), torch.Generator().manual_seed(0)
    for parameter in network.parameters():
        if not parameter.any():
            parameter.data.normal_(0.0, 0.05, generator=generator)
    env, rng, steps = make_env(builder.config.env, 32), np.random.default_rng(0), []
    now = env.reset(0)
    for _ in range(num_steps):
        frame, action = now.frame, env.spec.actions.random_moves(now.legal, rng)
        now = env.step(action)
        steps.append((frame, action, now.info.reshape(frame.shape), now.frame))
    frame, action, after, following = (
        torch.tensor(np.concatenate(x)) for x in zip(*steps, strict=True)
    )
    return network, frame.float(), action.long(), after, following.float()


@pytest.mark.parametrize("game", ["2048", "backgammon"])
def test_codes_identify_the_chance_channels_of_the_next_frame(game):
    network, _, _, after, following = transitions(game)
    code = network.encode(after, following)
    shown = (code @ network.patterns.flatten(1)).view(following.shape)
    assert torch.equal(shown, following * (1 - network.is_board))
    assert len(code.argmax(1).unique()) > 15
    assert network.encode(after, 0 * following)[:, -1].all()


@pytest.mark.parametrize("game", ["2048", "backgammon"])
@torch.no_grad()
def test_search_sees_the_rewards_and_values_that_training_does(game):
    network, frame, action, _, _ = transitions(game)
    trained = network.unroll(frame, action[None])
    reward = network.reward_support.decode(trained.reward_logits[0])
    value = network.value_support.decode(trained.value_logits)
    latent = network.represent(frame)
    torch.testing.assert_close(network.value_support.decode(network.predict(latent)[1]), value[0])
    qvalue = network.action_value(latent, action, network.spec.discount)
    assert qvalue.std() > 0.0
    torch.testing.assert_close(
        qvalue, reward + network.spec.discount * value[1], atol=0.01, rtol=1e-3
    )
    code = torch.eye(network.num_chance_codes)[[0] * len(frame)]
    _, reward_logits, _ = network.outcome(network.afterstate(latent, action), code)
    torch.testing.assert_close(
        network.reward_support.decode(reward_logits), reward, atol=1e-3, rtol=1e-3
    )


@torch.no_grad()
def test_last_code_leads_to_an_absorbing_state():
    network, frame, action, _, _ = transitions("2048", 1)
    first, last = torch.eye(network.num_chance_codes)[[0, -1], None].expand(-1, len(frame), -1)
    latent, _, _ = network.outcome(network.afterstate(network.represent(frame), action), last)
    assert not network.value_support.decode(network.predict(latent)[1]).any()
    assert not network.action_value(latent, action, 1.0).any()
    latent, reward_logits, _ = network.outcome(network.afterstate(latent, action), first)
    assert not network.reward_support.decode(reward_logits).any()
    assert not network.value_support.decode(network.predict(latent)[1]).any()


def test_unfit_settings_are_rejected_with_a_fix():
    with pytest.raises(ValueError, match=r"needs env\.afterstates=true.*network\.transition=codes"):
        Builder.of(compose(["experiment=2048", "env.afterstates=false"])).network()
