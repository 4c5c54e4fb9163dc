"""Finds a good episode for one instance of a deterministic single-player task."""

import logging
import math
import time
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, RootOutput
from muzero.config.environments import GymConfig
from muzero.envs.gym.information import measure_information
from muzero.envs.registry import describe_env, make_rules, make_spec, untracked
from muzero.envs.states import RunningEnv, start_key
from muzero.evaluation.agent import Agent
from muzero.evaluation.beam import LONGEST_EPISODE, BeamSearch
from muzero.evaluation.exhaustive import ExhaustiveSearch
from muzero.evaluation.instance import Instance
from muzero.evaluation.planned_episode import play_planned
from muzero.inference.local import LocalModel
from muzero.inference.rules import NetworkRulesModel, model_input
from muzero.layouts.base import TrackedLayout

if TYPE_CHECKING:
    import gymnasium

    from muzero.envs.gym.rules import GymRules

logger = logging.getLogger(__name__)

MAX_WIDTH = 16_384
"""Limits the memory, since each state of a beam is a copy of the environment."""
WAITING_DIVISOR = 4
"""A beam that may loop is this many times narrower, since it often runs to the time limit."""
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
    """Whether a search of all the environment's states has proved that no episode scores more."""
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

    An agent with a graph search first plans in its model, and stops there if the environment
    cannot be copied. Then come beam searches of doubling width over copies, ranked in turn by the
    agent's policy and by its values. Their order is fixed, so more time never gives a lower score.
    Once a beam holds every observation, an exhaustive search tries to prove the optimum.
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
        ValueError: The agent or the environment is not supported, `reset` ignores the options, or
            the replayed episode differs from the searched one, as it does with chance.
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
    deadline = clock() + seconds
    translator = agent.translator
    if config.tracker:  # the search steps and compares images
        from muzero.evaluation.gym_translator import GymTranslator

        translator = GymTranslator(config)
        config = describe_env(untracked(config))
    assert translator is not None
    instance = Instance(seed, options)
    seen = translator.position(*instance.checked_reset(env))
    env_spec = make_spec(config)
    frame = seen.observation[0].astype(env_spec.frame_dtype)
    if agent.check_observation is not None:
        agent.check_observation(frame[None])
    time_limit = _time_limit(env, config) or env_spec.max_episode_steps
    max_moves = time_limit or LONGEST_EPISODE

    plan = None
    if agent.actor.follows_plans:
        plan = partial(play_planned, agent, env, instance, max_moves)
    try:
        rules = make_rules(config)
        legal = None if seen.legal is None else seen.legal[0]
        start = rules.copy(RunningEnv(env, (seed, 0), 0, legal))
        found = measure_information(config)
        found.require_open("solve", config.name, "play with Agent.choose")
    except ValueError as error:
        if plan is None:
            raise
        logger.info("solve searches only the learned model: %s", error)
        planned = plan(lambda: clock() >= deadline, must_finish=True)
        actions = translator.named(np.array(planned.actions)).tolist()
        return Solution(actions, *_replay(env, instance, actions, planned.score), False, 0)

    search = BeamSearch(
        rules,
        lambda observation, legal: _predict(network, observation, legal),
        start._replace(frame=frame),
        network.discount,
        max_moves,
    )
    if (known := agent.best_episode) and known.start == start_key(frame):
        search.follow(known.actions)

    def is_due() -> bool:
        return search.best is not None and clock() >= deadline

    if plan is not None:
        search.run(1, by_value=False, is_due=is_due, waits=True)
        search.follow(plan(is_due, must_finish=False).actions)

    exhaustive = ExhaustiveSearch(
        cast("GymRules", rules), max_moves, MAX_WIDTH, lambda: clock() >= deadline
    )
    is_small = _widen(search, is_due)
    optimum = exhaustive.run(start) if is_small else None
    is_optimal = False
    if optimum is not None and (time_limit or len(optimum) < max_moves):  # or it would never end
        search.follow(optimum)
        is_optimal = True

    if search.best is None:
        raise ValueError(
            f"{config.name}: every line returns to an earlier observation before its episode ends. "
            "The instance has no solution, or the task has chance or hidden state"
        )
    actions = translator.named(np.array(search.best.actions)).tolist()
    score, terminated = _replay(env, instance, actions, search.best.total * translator.unit)
    return Solution(actions, score, terminated, is_optimal, search.num_steps + exhaustive.num_steps)


def _predict(network: LocalModel, observation: npt.NDArray[Any], legal: BoolArray) -> RootOutput:
    """Evaluates frames. Lines that reach one image are merged, so a tracker sees no motion."""
    if isinstance(layout := network.spec.state_layout, TrackedLayout):
        observation = np.stack([layout.tracker().track(each, None) for each in observation])
    return network.predict(model_input(network, observation, legal))


def _time_limit(env: "gymnasium.Env[Any, Any]", config: GymConfig) -> int | None:
    """Returns the moves that the wrappers of `env` allow, which may differ from training."""
    from gymnasium.wrappers import TimeLimit

    from muzero.envs.gym.wrappers import RepeatedActions, layers

    limits = []
    steps_per_move = 1
    for layer in layers(env):
        if isinstance(layer, RepeatedActions):
            steps_per_move = config.action_repeat or 1
        elif isinstance(layer, TimeLimit):
            limits.append(math.ceil(layer._max_episode_steps / steps_per_move))
    return min(limits, default=None)


def _widen(search: BeamSearch, is_due: Callable[[], bool]) -> bool:
    """Runs wider and wider beams. Returns whether one of them held every observation."""
    search.run(1, by_value=False, is_due=is_due)
    if search.has_loops:  # this beam meets no dead end, so it completes an episode early
        search.run(1, by_value=False, is_due=is_due, waits=True)
    for width in (2**power for power in range(MAX_WIDTH.bit_length())):
        is_complete = search.run(width, by_value=True, is_due=is_due)
        if not is_complete:
            wider = min(POLICY_WIDTH * width, MAX_WIDTH)
            is_complete = search.run(wider, by_value=False, is_due=is_due)
        if search.has_loops and width >= WAITING_DIVISOR:
            search.run(width // WAITING_DIVISOR, by_value=True, is_due=is_due, waits=True)
        if is_complete or is_due():
            return is_complete
    return False


def _replay(
    env: "gymnasium.Env[Any, Any]", instance: Instance, actions: list[Any], expected: float
) -> tuple[float, bool]:
    """Returns the score of the actions, and whether they terminate the episode."""
    instance.reset(env)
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
