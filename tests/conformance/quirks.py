"""The quirks. Each takes a cell, a new directory and units, and asserts the task's known answer."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import cache, partial
from types import MappingProxyType
from typing import NamedTuple

import numpy as np
import pytest
import torch

import muzero
from muzero.checkpoint import CheckpointManager
from muzero.config.store import save_config
from muzero.network.support import Scalar
from muzero.runtime.assembly.components import Builder
from muzero.runtime.players import make_agent
from tests.conformance import runs
from tests.conformance.runs import Stored, command, indices, start
from tests.conformance.task import LENGTH, Stones
from tests.deploy import test_onnx, test_policy

TINY = {"black": 1e-5, "white": 1e3, "bound": 1e6, "reward": 1e-6}
HUGE = {"black": 1e6, "white": 1e6, "bound": 1e6, "reward": 1e6}
GAME = (0, 4, 2, 7)


def stored_and_true(builder, cell, length):
    """Returns the stored positions, and those of all games that were played up to `length`."""
    (stored, played), task = runs.stored_positions(builder), Stones(cell.players)
    assert max(map(len, played)) == length
    true, is_cut, takes_mask = set(), length < LENGTH, builder.network().spec.takes_mask
    for moves in (each for each in played if len(each) == length):
        for at, action in enumerate((*moves, None) if is_cut else moves):
            stones, legal = indices(task.observation(moves[:at])), indices(task.mask(moves[:at]))
            if action is None and not takes_mask:
                legal = ()  # a stored mask would make reanalyze search the final state
            total = task.total(moves, task.mover(moves[:at]), at)
            true.add(Stored(stones, action, legal, total, is_cut))
    # With seats, a final state is valued at once instead of being stored.
    num_positions = length + (is_cut and cell.algorithm != "seats")
    assert {len(each.stones) for each in stored} == set(range(num_positions))
    return set(stored), true


@cache
def whole_games(cell):
    return stored_and_true(start(*command(cell)), cell, LENGTH)


def hidden_masks(cell, folder, units):
    """The true mask is stored, and limits the agent, where the observation does not show it."""
    stored, true = whole_games(cell)
    assert {each[:3] for each in stored} <= {each[:3] for each in true}
    builder = start(*command(cell))
    agent = make_agent(builder, perturbed(builder.network()), 0, 1, None)
    first, second = (choices(agent, moves)[-1].policy for moves in ((0, 4, 2), (2, 4, 0)))
    assert {action for action in first if first[action] > 0} == {1, 5, 6, 7, 8}
    assert {action for action in second if second[action] > 0} == {3, 5, 6, 7, 8}
    if cell.algorithm == "action_values":  # the others learn no bootstrap over legal actions
        assert builder.config.network.observes_mask


def late_rewards(cell, folder, units):
    """Each move is credited with its player's later rewards, even those of the other's moves."""
    stored, true = whole_games(cell)
    assert stored <= true
    assert {np.sign(each.total) for each in stored if not each.stones} == {-1, 1}


def truncation(cell, folder, units, is_own):
    """A truncated episode keeps its rewards, its final state and that state's mask."""
    config = start(*command(cell)).config
    limit = {"kwargs": config.env.kwargs | {"limit": 3}} if is_own else {"max_episode_steps": 3}
    builder = Builder.of(replace(config, env=replace(config.env, **limit)))
    stored, true = stored_and_true(builder, cell, 3)
    assert stored <= true


@cache
def updated(cell, **arguments):
    builder = start(*command(cell, **arguments))
    return builder, runs.after_one_update(builder)


def assert_same_order(found, expected):
    assert np.all(expected / 5 < found) and np.all(found < 5 * expected), (found, expected)


def rescaled_observations(cell, folder, units):
    """Moving a stone of either color changes the latent state as much as in the plain task."""

    def changes(builder, network):
        frames = runs.frames_after(builder, (0, 4), (2, 4), (6, 4), (0, 6), (0, 8))
        latents = network.represent(frames).detach().flatten(1)
        return (latents[1:] - latents[0]).norm(dim=1).numpy()

    assert_same_order(changes(*updated(cell, **units)), changes(*updated(cell)))


def rescaled_rewards(cell, folder, units):
    """Values and the search resolve a win, and no return is clipped."""

    def largest_value(builder, network):
        agent = make_agent(builder, perturbed(network), 0, 1, 0)
        return np.abs([choice.value for choice in choices(agent, GAME[:3])]).max()

    builder, network = updated(cell, **units)
    win = units["reward"] * getattr(builder.config.env, "reward_scale", 1.0)
    for support in (network.value_support, network.reward_support):
        if not isinstance(support, Scalar):
            draw, won = support.encode(torch.tensor([0.0, win]))
            assert (draw * won).sum() < 0.6 and support.largest >= 1.5 * win
    if isinstance(network.value_support, Scalar):  # running statistics give its unit
        found = largest_value(builder, network) / units["reward"]
        assert_same_order(found, largest_value(*updated(cell)))
    if builder.algorithm.supports("search"):
        assert builder.config.search.min_value_range < win / 2


def perturbed(network):
    """Returns weights with which every position has another policy, and the same statistics."""
    generator, weights = torch.Generator().manual_seed(0), network.state_dict()
    return weights | {
        name: weights[name] + 0.05 * torch.randn(parameter.shape, generator=generator)
        for name, parameter in network.named_parameters()
    }


def choices(agent, moves):
    """Returns the agent's choice before each move and after the last, in its own environment."""
    env, found = agent.make_env(), []
    observation, info = env.reset(seed=0)
    for action in (*moves, None):
        while np.sum(info["action_mask"]) == 1:  # a Parallel agent that waits
            observation, *_, info = env.step(0)
        found.append(agent.choose(observation, info))
        if action is not None:
            observation, *_, info = env.step(action)
    env.close()
    return found


def saved(cell, folder, units):
    """Saves a run in these units, and returns its agent."""
    builder, network = updated(cell, **units)
    save_config(builder.config, folder)
    with CheckpointManager(folder / "checkpoints") as manager:
        manager.save(1, {"acting": (weights := perturbed(network))})
    return make_agent(builder, weights, 1, 1, 0)


def assert_same_choices(agent, source):
    found, expected = choices(agent, GAME[:3]), choices(source, GAME[:3])
    assert len({each.value for each in expected}) > 1
    for ours, theirs in zip(found, expected, strict=True):
        assert ours.policy == pytest.approx(theirs.policy, abs=1e-5)
        assert ours.value == pytest.approx(theirs.value, rel=1e-4, abs=0)


def warm_start(cell, folder, units):
    """A new run plays as its source does, although the task now declares other bounds."""
    source = saved(cell, folder, units)
    builder = start(*command(cell, **units | {"bound": 2e3}), f"init_from={folder}", "seed=5")
    assert_same_choices(make_agent(builder, builder.network().state_dict(), 0, 1, 0), source)


def export(cell, folder, units):
    """An exported agent plays as its run does."""
    source = saved(cell, folder, units)
    muzero.Run(folder).export(folder / "agent")
    assert_same_choices(muzero.load_agent(folder / "agent", num_simulations=0), source)


def onnx_export(cell, folder, units):
    """`policy.onnx` plays as its run does."""
    source = saved(cell, folder, units)
    exported = muzero.Run(folder).export(format="onnx").folder
    files = {path.name: path.read_bytes() for path in exported.iterdir()}
    if cell.algorithm != "seats":
        test_policy.check_policy(files, source)
        return
    import onnxruntime  # this model returns a distribution instead of an action

    frames = runs.frames_after(updated(cell, **units)[0], GAME[:3]).numpy()
    inputs = {"observation": frames, "action_mask": Stones().mask(GAME[:3])[None] > 0}
    (policy,), (value,) = onnxruntime.InferenceSession(files["policy.onnx"]).run(None, inputs)
    choice = choices(source, GAME[:3])[-1]
    assert {each: policy[each] for each in indices(policy)} == pytest.approx(choice.policy, 1e-3)
    assert value == pytest.approx(choice.value, 1e-3)


class Quirk(NamedTuple):
    check: Callable
    units: Mapping[str, float] = MappingProxyType({})
    """The arguments of the task."""
    marks: tuple = ()


_SLOW = (pytest.mark.slow,)
QUIRKS = {
    "hidden_masks": Quirk(hidden_masks),
    "late_rewards": Quirk(late_rewards),
    "own_limit": Quirk(partial(truncation, is_own=True)),
    "step_limit": Quirk(partial(truncation, is_own=False)),
    "mixed_observations": Quirk(rescaled_observations, TINY),
    "huge_observations": Quirk(rescaled_observations, HUGE, _SLOW),
    "tiny_rewards": Quirk(rescaled_rewards, TINY),
    "huge_rewards": Quirk(rescaled_rewards, HUGE, _SLOW),
    "warm_start": Quirk(warm_start, TINY, _SLOW),
    "export": Quirk(export, TINY, _SLOW),
    "onnx_export": Quirk(onnx_export, HUGE, (*_SLOW, test_onnx.pytestmark)),
}
