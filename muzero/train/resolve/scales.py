"""Chooses unset action repeat, reward scale, supports and chance codes automatically.

A network learns values best when they are of order 1 and the support's atoms are finer than the
value differences between moves.
"""

import logging
import math
from collections.abc import Callable
from dataclasses import replace

from muzero.config.environments import GymConfig
from muzero.config.legacy import transition_of
from muzero.config.networks import NUM_CHANCE_CODES
from muzero.config.schema import Config
from muzero.config.supports import LARGEST_PLAIN, transform
from muzero.config.validate import problems
from muzero.envs.interface import saved_interface, with_interface
from muzero.envs.normalization import Moments
from muzero.envs.registry import make_spec
from muzero.envs.task.random_play import RandomPlay
from muzero.network.action_values.network import SMALLEST_UNIT
from muzero.network.checks import network_problems
from muzero.runtime.assembly.networks import network_spec
from muzero.train.resolve.probe import Probe
from muzero.train.resolve.rescaling import fit_rescaling

logger = logging.getLogger(__name__)

LEAST_REACH = 10.0
"""Minimum value range, in random-play returns: undiscovered behavior may earn much more."""
LONGER = 10
"""Factor by which an agent's episodes may be longer than those of random play."""
UNSEEN_REACH = 100.0
"""Value range if random play earns no reward."""
FINEST_PLAIN = 4.0
"""Values up to this size are not transformed. With chance codes the limit is `LARGEST_PLAIN`."""
REPEATS = (1, 2, 4, 8, 16, 32)
"""Action repeats to compare if single actions find nothing; 1 is the control."""
ENOUGH_ENDS = 0.5
"""A smaller repeat, which gives finer control, needs this fraction of the best's terminations."""
FINEST_RANGE, WIDEST_RANGE = 0.02, 0.2
"""Limits of `search.min_value_range`. Between them it is a fraction of the largest reward."""
RANGE_SHARE = 0.25
ATOMS_PER_UNIT = 8
TRANSFORMED_ATOMS_PER_UNIT = 16


def fit_previous_action(config: Config) -> Config:
    """Returns `config` with `env.previous_action` chosen: a memory encoder also reads actions."""
    env = config.env
    if not isinstance(env, GymConfig) or env.previous_action is not None:
        return config
    has_memory = getattr(config.network, "memory", "none") != "none"
    return replace(config, env=replace(env, previous_action=has_memory))


def fit_action_repeat(config: Config, probe: Probe | None = None) -> tuple[Config, str | None]:
    """Returns `config` with an action repeat, and the reason if it is above 1.

    In a simulation with small time steps, random actions cancel out. So if all of them have the
    same cost and no episode terminates, repeats are compared over equally many simulator steps.
    The smallest one that terminates about as often as any other is chosen, which may be 1.
    """
    env = config.env
    if not isinstance(env, GymConfig) or env.action_repeat is not None:
        return config, None
    probe = probe or Probe(config)
    times, reason = 1, None
    if env.num_players == 1 and probe.result(replace(env, action_repeat=1)).found_nothing:
        ends = probe.count_ends(env, REPEATS)
        most = max(ends.values(), default=0)
        if most > 1:
            times = next(number for number in REPEATS if ends[number] >= ENOUGH_ENDS * most)
        if times > 1:
            reason = (
                f"random moves ended {ends[1]} episodes, and {ends[times]} in as many steps when "
                f"each was played {times} times in a row: env.action_repeat={times}"
            )
    return replace(config, env=replace(env, action_repeat=times)), reason


def fit_normalization(config: Config, probe: Probe | None = None) -> tuple[Config, str | None]:
    """Returns `config` with the statistics for `env.normalize_observations`, and a log message."""
    env = config.env
    if not isinstance(env, GymConfig) or env.normalize_observations is False:
        return config, None
    if env.normalize_observations is None:
        return fit_rescaling(config, _random_moments(probe or Probe(config)))
    from muzero.envs.gym.adapter import make_row  # Gymnasium is imported only here

    with make_row(env) as row:
        frames = row.frames
    if not frames.normalizable.any():
        return (
            config,
            "env.normalize_observations has no effect: all observations are discrete, bool or "
            "uint8",
        )
    moments = (probe or Probe(config)).result(env).moments
    assert moments is not None
    env = with_interface(env, normalization=frames.normalization(moments))
    return replace(config, env=env), (
        f"observations are normalized with fixed statistics from {moments.count:,} random moves"
    )


def _random_moments(probe: Probe) -> Callable[[Config], Moments]:
    def measure(config: Config) -> Moments:
        if "normalization" in saved_interface(config.env):  # the probe's results lack it
            again = Probe(config)
            moments = again.result(config.env).moments
            probe.num_steps += again.num_steps
        else:
            moments = probe.result(config.env).moments
        assert moments is not None
        return moments

    return measure


def fit_scales(config: Config, probe: Probe | None = None) -> tuple[Config, str | None]:
    """Chooses unset chance codes, reward scale, supports and `search.min_value_range`.

    Returns:
        The completed config, and a message that explains the choices (None if there were none).
    """
    env = config.env
    if not isinstance(env, GymConfig):
        return config, None
    learns_model = config.search.dynamics == "learned"
    if env.stochastic and learns_model:
        config = _with_codes(config)
    if None not in (env.reward_scale, env.stochastic, config.search.min_value_range):
        return config, None
    scale = env.reward_scale
    played = (probe or Probe(config)).result(env, config.targets.discount or 1.0)
    chosen = []
    if env.stochastic is None and not learns_model:
        env = replace(env, stochastic=_has_random_steps(env, played))
        config = replace(config, env=env)
    elif env.stochastic is None:
        learned = _with_codes(config)
        obstacles = _obstacles(learned) if played.stochastic else []
        if obstacles:
            chosen.append(f"chance outcomes are not learned, since {obstacles[0]}")
        env = replace(env, stochastic=played.stochastic and not obstacles)
        config = replace(learned if env.stochastic else config, env=env)
    if env.stochastic and not learns_model:
        chosen.append("the search samples chance outcomes (env.stochastic=true)")
    elif env.stochastic and transition_of(config.network) == "codes":
        number = config.network.num_chance_codes
        chosen.append(f"chance outcomes are learned as network.num_chance_codes={number}")
    if scale is None and config.network.has_action_values:
        # Running statistics follow the returns, so their scale only has to start out reasonable.
        scale = _round(1.0 / max(played.largest_return or 1.0, SMALLEST_UNIT))
        config = replace(config, env=replace(env, reward_scale=scale))
        chosen.append(f"rewards are multiplied by env.reward_scale={scale:g}")
    elif scale is None:
        if played.finished == 0.0:
            logger.warning(
                "%s: no episode ended within %s random moves, so the reward scale and the "
                "supports do not account for rewards that come later. If there are any, set "
                "env.return_bounds=[lowest,highest] or env.reward_scale",
                env.name,
                f"{played.longest:,}",
            )
        config, scale, reach = _scaled(config, env, played)
        chosen.append(f"rewards are multiplied by env.reward_scale={scale:g}")
        chosen.append(f"values may reach {reach:.3g}")
    if config.search.min_value_range is None:
        # The network's value noise is small compared with a rare large reward, but not with the
        # many small rewards of a long episode.
        part = RANGE_SHARE * played.largest_reward * scale
        smallest = _round(min(max(part, FINEST_RANGE), WIDEST_RANGE))
        config = replace(config, search=replace(config.search, min_value_range=smallest))
        chosen.append(f"values are normalized with search.min_value_range={smallest:g}")
    if not chosen:
        return config, None
    return config, (
        f"{played.num_steps:,} random moves gave rewards of up to {played.largest_reward:g} and "
        f"returns of up to {played.largest_return:.3g}: {'; '.join(chosen)}"
    )


def _has_random_steps(env: GymConfig, played: RandomPlay) -> bool:
    """Returns whether copies of the environment differ, and warns if they know too much."""
    from muzero.envs.gym.check_copies import check_copies  # needs gymnasium

    is_random = check_copies(env)
    if played.stochastic and not is_random:
        logger.warning(
            "%s: an action had different outcomes at the same observation, but all copies of a "
            "position have the same outcome. The search therefore sees state that is hidden from "
            "the agent, such as a deck that was shuffled in advance. To hide it, make each random "
            "draw from self.np_random in the step that reveals it",
            env.name,
        )
    return is_random


def _with_codes(config: Config) -> Config:
    """Returns `config` with the default number of chance codes, unless it chooses otherwise."""
    if config.network.transition is not None:
        return config
    number = config.network.num_chance_codes or NUM_CHANCE_CODES
    return replace(config, network=replace(config.network, num_chance_codes=number))


def _obstacles(config: Config) -> list[str]:
    """Returns the problems that would prevent a run with chance codes."""
    if (transition := transition_of(config.network)) != "codes":
        return [f"network.transition is {transition}"]
    spec = network_spec(config, make_spec(config.env))
    return [*problems(config), *network_problems(config.network, spec)]


def _scaled(config: Config, env: GymConfig, played: RandomPlay) -> tuple[Config, float, float]:
    """Chooses the reward scale and any unset supports.

    Returns:
        The config, the scale, and the largest return that the supports must cover.
    """
    furthest = max(map(abs, env.return_bounds or [math.inf]))
    is_known = 0.0 < furthest < math.inf
    unit = played.largest_return or (furthest if is_known else 1.0)
    scale = _round(1.0 / unit)
    reach = furthest * scale if is_known else _largest_return(played, config.targets.gamma)
    config = replace(config, env=replace(env, reward_scale=scale))
    network = config.network
    if network.value_support_max is None and network.reward_support_max is None:
        is_transformed = network.support_transform
        if is_transformed is None:
            # Values are expectations over chance, and the mean of transformed returns is too low.
            has_chance = config.network.num_chance_codes > 0 or env.stochastic
            is_transformed = reach > (LARGEST_PLAIN if has_chance else FINEST_PLAIN)
        # Rounded up, since the scale is rounded too.
        top = math.ceil(transform(reach) * 4) / 4 if is_transformed else math.ceil(reach * 2) / 2
        top = max(top, 2.0)
        size = (
            2 * round(top * (TRANSFORMED_ATOMS_PER_UNIT if is_transformed else ATOMS_PER_UNIT)) + 1
        )
        config.network = replace(
            network,
            support_transform=is_transformed,
            value_support_max=top,
            value_support_size=network.value_support_size or size,
            reward_support_max=top,
            reward_support_size=network.reward_support_size or size,
        )
    return config, scale, reach * unit


def _largest_return(played: RandomPlay, discount: float) -> float:
    """Estimates the largest return, in random-play returns, if its rewards lasted much longer."""
    if played.largest_return == 0.0:
        return UNSEEN_REACH
    horizon = min(1.0 / max(1.0 - discount, 1e-3), LONGER * played.longest)
    return max(played.mean_reward * horizon / played.largest_return, LEAST_REACH)


def _round(scale: float) -> float:
    """Rounds to two significant digits, for readability."""
    return float(f"{scale:.1e}")
