"""Runs that search one move use the search of every legal move, with either dynamics."""

import numpy as np
import pytest
import torch

from mcts import export
from muzero.config.compose import Composer
from muzero.envs.open_spiel.loading import load_game, sample_chance
from muzero.envs.registry import make_rules
from muzero.evaluation.acting import Single
from muzero.inference.lookahead import Lookahead
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import adapt, complete


def built(game, *overrides):
    """Returns the builder of a run, and a network whose outputs differ between positions."""
    command = ["env=open_spiel", f"env.game={game}", "selfplay.max_depth=1", "runtime.device=cpu"]
    builder = Builder.of(complete(adapt(Composer([*command, *overrides]))))
    network, generator = builder.network().eval(), torch.Generator().manual_seed(0)
    for weight in network.parameters():
        weight.data += 0.02 * torch.randn(weight.shape, generator=generator)
    return builder, network


def first_position(builder):
    state, rules = load_game(builder.config.env).new_initial_state(), make_rules(builder.config.env)
    sample_chance(state, np.random.default_rng(0))
    count = builder.config.env.num_stacked_frames
    return np.concatenate([rules.frames([state])] * count, axis=1), rules.legal([state]), [state]


@pytest.mark.parametrize("dynamics", ["rules", "learned"])
def test_selfplay_values_every_legal_move_in_one_call(dynamics):
    builder, _ = built(
        "mancala",
        f"search.dynamics={dynamics}",
        "selfplay.num_simulations=2",
        "selfplay.opening_fraction=0",
    )
    selfplay = builder.selfplay(num_games=3)
    selfplay.play(0)
    assert isinstance(selfplay.search, Lookahead)
    assert selfplay.totals.simulations == 3 * 6
    assert selfplay.report()["selfplay/rows_per_network_call"] == (3 + 3 * 6) / 2


@pytest.mark.parametrize("network", [(), ("algorithm=latent",)])
@torch.inference_mode()
def test_learned_model_is_deepened_along_its_own_steps(network):
    builder, network = built("mancala", "search.dynamics=learned", *network)
    agent = builder.agent(2, 3)
    agent.model.load(network.state_dict(), 0)
    observation, legal, _ = first_position(builder)
    searched = agent.actor.decide(observation, legal).searched
    discount, actions = builder.config.targets.gamma, torch.tensor(np.flatnonzero(legal))

    root = network.initial_inference(torch.tensor(observation)).latent
    edges = network.expand(root.expand(len(actions), -1), actions, discount)
    expected = edges.reward + edges.discount * edges.value
    deepened = np.flatnonzero(searched.output.visits[0, actions] > 1)
    assert len(deepened) == 2
    tree = export.to_dict(searched.tree)
    for move in deepened:
        (child,) = (each for each in tree["children"] if each["action"] == actions[move])
        replies = torch.tensor([each["action"] for each in child["children"]])
        latent = edges.latent[move].expand(len(replies), -1)
        best = network.action_value(latent, replies, discount).max()
        expected[move] = edges.reward[move] + edges.discount[move] * best
    np.testing.assert_allclose(searched.output.qvalues[0, actions], expected, atol=1e-4)
    assert expected.std() > 1e-3


@pytest.mark.medium
def test_agent_of_a_dice_game_deepens_only_with_the_rules():
    depths = {}
    for dynamics in ("rules", "learned"):
        builder, _ = built("pig", f"search.dynamics={dynamics}", "env.parameters.winscore=20")
        decision = builder.agent(1, 32).actor.decide(*first_position(builder))
        depths[dynamics] = decision.searched.tree.depths.max(), decision.searched.output.depth[0]
    assert depths["learned"] == (1, 1.0)
    assert depths["rules"][1] > 1.5


def timed(actor, builder, num_simulations):
    single = Single(None, num_simulations)
    return actor.decide(*first_position(builder), is_due=lambda: False, single=single).searched


@pytest.mark.parametrize("dynamics", ["rules", "learned"])
def test_a_time_searches_like_that_many_simulations_unless_they_are_given(dynamics):
    builder, network = built("mancala", f"search.dynamics={dynamics}")
    own, page, given = builder.agent(1).actor, builder.playing_actor(), builder.agent(1, 100).actor
    for actor in (own, page, given):
        actor.model.load(network.state_dict(), 0)
    expected = given.decide(*first_position(builder)).searched.output

    assert builder.is_anytime
    assert builder.config.evaluation.num_simulations < 90 < expected.num_simulations[0]
    for actor in (own, page):
        found = timed(actor, builder, 100).output
        np.testing.assert_array_equal(found.visits, expected.visits)
        np.testing.assert_allclose(found.qvalues, expected.qvalues, atol=1e-5)
    assert timed(given, builder, 200).output.num_simulations == expected.num_simulations


def test_a_time_only_cuts_the_search_with_play_leaves_0():
    builder, _ = built("mancala", "evaluation.play_leaves=0", "evaluation.num_simulations=9")
    assert not builder.is_anytime
    assert timed(builder.agent(1).actor, builder, 100).output.num_simulations[0] == 9
