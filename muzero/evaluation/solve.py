"""Finds a good episode for one instance of a deterministic single-player task."""

import math
import time
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from muzero.config.environments import GymConfig
from muzero.envs.registry import make_rules
from muzero.envs.states import RunningEnv, start_key
from muzero.evaluation.agent import Agent
from muzero.evaluation.beam import BeamSearch
from muzero.inference.local import LocalModel
from muzero.inference.rules import NetworkRulesModel, model_input

if TYPE_CHECKING:
    import gymnasium

MAX_WIDTH = 16_384
"""Limits the memory, since each state of a beam is a copy of the environment."""
LONGEST_EPISODE = 10_000
"""Moves of an episode, if the environment has no time limit."""
POLICY_WIDTH = 3
"""A beam that is ranked by the policy is this many times as wide, and takes about as long."""


@dataclass(frozen=True, slots=True)
class Solution:
    """The best complete episode that a search found."""

    actions: list[Any]
    """The environment's actions, from its reset on."""
    score: float
    """The sum of the rewards that the environment gave when these actions were replayed."""
    terminated: bool
    """Whether the episode ended by itself, and not by a time limit."""
    is_optimal: bool
    """Whether the search tried all lines. That proves it if observations show the whole state."""
    num_steps: int
    """Steps that the search took in copies of the environment."""


def solve(
    agent: Agent,
    env: "gymnasium.Env[Any, Any] | None" = None,
    *,
    seconds: float,
    seed: int = 0,
    options: Mapping[str, Any] | None = None,
    clock: Callable[[], float] = time.monotonic,
) -> Solution:
    """Searches the instance `env.reset(seed=seed, options=options)` for its best episode.

    It runs beam searches of doubling width over copies of the environment, ranked in turn by the
    agent's policy and by its values. Their order is fixed, so more time never gives a lower score.
    If the agent was trained on this instance only, it starts from the best episode of training.
    The search continues past `seconds` only until it has one complete episode.

    Example:
        >>> solution = solve(load_agent("latest"), seconds=5, seed=3)
        >>> solution.score, solution.actions

    Args:
        agent: From `load_agent`, for one player with discrete actions.
        env: By default `agent.make_env()`. It is left at the end of the best episode.
        clock: Measures `seconds`; `time.process_time` counts CPU time instead.

    Raises:
        ValueError: The agent or the environment is not supported, or the replayed episode differs
            from the searched one, as it does with chance.
    """
    if not 0.0 < seconds < math.inf:
        raise ValueError(f"seconds={seconds} must be a number above 0")
    config, model = agent.env_config, getattr(agent, "model", None)
    network = model.network if isinstance(model, NetworkRulesModel) else model
    if not isinstance(config, GymConfig) or not isinstance(network, LocalModel):
        raise ValueError("solve needs the agent of a Gymnasium environment, from muzero.load_agent")
    spec = network.spec
    if spec.num_players > 1 or spec.actions.is_row or spec.num_stacked_frames > 1:
        raise ValueError(
            f"solve needs one player, discrete actions and env.num_stacked_frames=1, which "
            f"{config.name} does not have; use Agent.choose"
        )
    if env is None:
        with closing(agent.make_env()) as own:
            return solve(agent, own, seconds=seconds, seed=seed, options=options, clock=clock)
    deadline, translator, rules = clock() + seconds, agent.translator, make_rules(config)
    assert translator is not None
    instance: dict[str, Any] = {"seed": seed, "options": options}
    seen = translator.position(*env.reset(**instance))
    start = rules.copy(RunningEnv(env, (seed, 0), 0, None if seen.legal is None else seen.legal[0]))
    frame = seen.observation[0].astype(rules.spec.frame_dtype)
    search = BeamSearch(
        rules,
        lambda observation, legal: network.predict(model_input(network, observation, legal)),
        start._replace(frame=frame),
        network.discount,
        rules.spec.max_episode_steps or LONGEST_EPISODE,
    )
    if (known := agent.best_episode) and known.start == start_key(frame):
        search.follow(known.actions)
    is_optimal = _widen(search, lambda: search.best is not None and clock() >= deadline)
    if search.best is None:
        raise ValueError(
            f"{config.name}: every line returns to an earlier observation before its episode ends. "
            "The instance has no solution, or the task has chance or hidden state"
        )
    actions = translator.named(np.array(search.best.actions)).tolist()
    score, terminated = _replay(env, instance, actions, search.best.total * translator.unit)
    return Solution(actions, score, terminated, is_optimal, search.num_steps)


def _widen(search: BeamSearch, is_due: Callable[[], bool]) -> bool:
    """Runs wider and wider beams. Returns whether one of them tried every line."""
    if search.run(1, by_value=False, is_due=is_due):
        return True
    for width in (2**power for power in range(MAX_WIDTH.bit_length())):
        for by_value, factor in ((True, 1), (False, POLICY_WIDTH)):
            if is_due():
                return False
            if search.run(min(factor * width, MAX_WIDTH), by_value=by_value, is_due=is_due):
                return True
    return False


def _replay(
    env: "gymnasium.Env[Any, Any]", instance: dict[str, Any], actions: list[Any], expected: float
) -> tuple[float, bool]:
    """Returns the score of the actions, and whether they terminate the episode."""
    env.reset(**instance)
    rewards, terminated, truncated = [], False, False
    for action in actions:
        if terminated or truncated:
            break
        _, reward, terminated, truncated, _ = env.step(action)
        rewards.append(float(reward))
    score = math.fsum(rewards)
    if len(rewards) < len(actions) or abs(score - expected) > 1e-4 * sum(map(abs, rewards)):
        raise ValueError(
            f"the best episode earned {expected:g} in {len(actions)} moves during the search, but "
            f"{score:g} in {len(rewards)} when it was replayed. solve needs steps without chance, "
            "and a reset that depends only on its seed and options; with chance, use Agent.choose"
        )
    return score, bool(terminated)
