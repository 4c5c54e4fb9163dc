"""Chooses the unset discount, chance codes, reward scale, supports and cost of loops.

A network learns values best when they are of order 1 and the support's atoms are finer than the
value differences between moves.
"""

import logging
import math
from pkgutil import resolve_name

from muzero.config.algorithms import algorithm_of
from muzero.config.discount import fit_discount
from muzero.config.environments import GymConfig
from muzero.config.schema import Config
from muzero.config.supports import LARGEST_PLAIN, transform
from muzero.config.validate import problems
from muzero.envs.interface import SUPPORT_SETTINGS
from muzero.envs.registry import make_spec
from muzero.envs.task.description import TaskDescription
from muzero.layouts.registry import tracked_layout
from muzero.network.checks import network_problems
from muzero.runtime.assembly.networks import network_spec
from muzero.train.resolve.command import Choice, Settings, unset, with_values

logger = logging.getLogger(__name__)

LEAST_REACH = 10.0
"""Minimum value range, in random-play returns: undiscovered behavior may earn much more."""
LONGER = 10
"""Factor by which an agent's episodes may be longer than those of random play."""
OUTCOME_REACH = 2.0
"""Value range of a game that is won or lost. Random play may miss a win that counts double."""
UNSEEN_REACH = 100.0
"""Value range if random play earns no reward."""
FINEST_PLAIN = 4.0
"""Values up to this size are not transformed. With chance codes the limit is `LARGEST_PLAIN`."""
FINEST_RANGE = 0.02
WIDEST_RANGE = 0.2
"""Limits of `search.min_value_range`. Between them it is a fraction of the largest reward."""
RANGE_SHARE = 0.25
ATOMS_PER_UNIT = 8
TRANSFORMED_ATOMS_PER_UNIT = 16
REVISIT_COST = 0.1


def choose_previous_action(config: Config) -> Choice:
    """Chooses whether a frame includes the action that led to it."""
    has_memory = getattr(config.network, "memory", "none") != "none"
    return Choice(unset(config, {"env.previous_action": has_memory}), "only a memory reads actions")


def choose_discount(config: Config) -> Choice:
    """Chooses an effective horizon that suits the time limit."""
    if config.targets.discount is not None:
        return Choice({}, "")
    limit = make_spec(config.env).max_episode_steps
    length = "have no known time limit" if limit is None else f"last up to {limit:,} moves"
    return Choice(
        {"targets.discount": fit_discount(config, limit).targets.gamma}, f"episodes {length}"
    )


def choose_chance(config: Config, task: TaskDescription) -> Choice:
    """Chooses `env.stochastic`, and the chance codes with which a latent model learns that."""
    stated = getattr(config.env, "stochastic", False)
    if not (task.has_chance if stated is None else stated):
        return Choice(unset(config, {"env.stochastic": False}), "an action has one outcome")
    settings: Settings = {"env.stochastic": True}
    if config.search.dynamics == "rules":
        return Choice(settings, "the search samples chance outcomes")
    if config.network.transition == "auto":
        settings["network.transition"] = "codes"
    if stated is None and (obstacles := _obstacles(with_values(config, settings))):
        return Choice(
            {"env.stochastic": False}, f"chance outcomes are not learned, since {obstacles[0]}"
        )
    return Choice(settings, "chance outcomes are learned")


def choose_scales(config: Config, task: TaskDescription) -> Choice:
    """Chooses the reward scale, the supports and `search.min_value_range`."""
    env = config.env
    if not isinstance(env, GymConfig):
        return Choice({}, "")
    settings: Settings = resolve_name(algorithm_of(config).choices.scales)(config, env, task)

    # The network's value noise is small compared with a rare large reward, but not with the many
    # small rewards of a long episode.
    part = RANGE_SHARE * task.largest_reward * (env.reward_scale or settings["env.reward_scale"])
    settings["search.min_value_range"] = round_scale(min(max(part, FINEST_RANGE), WIDEST_RANGE))
    reason = (
        f"{task.num_steps:,} random moves gave rewards of up to {task.largest_reward:g} and "
        f"returns of up to {task.largest_return:.3g}"
    )
    return Choice(unset(config, settings), reason)


def choose_revisit_cost(config: Config, task: TaskDescription) -> Choice:
    """Decides whether an agent should avoid returning to a state.

    Random play can only suggest that loops are useless. So the choice comes with
    `search.idle_reward`, which limits the cost and lets self-play refute it.
    """
    env = config.env
    if config.search.revisit_cost is not None:
        return Choice({}, "")
    if env.kind == "atari":
        # The screen shows the score, and a game such as Breakout waits forever for FIRE.
        layout = tracked_layout(env)
        cost = (layout and layout.defaults.atari_revisit_cost) or REVISIT_COST
        return Choice({"search.revisit_cost": cost}, "loops gain nothing")
    reason = task.evidence.get("idle_reward", "no useless loops are known")
    if task.idle_reward is None or not isinstance(env, GymConfig):
        return Choice({"search.revisit_cost": 0.0}, reason)
    idle_reward = task.idle_reward * (env.reward_scale or 1.0)
    settings = {"search.revisit_cost": REVISIT_COST, "search.idle_reward": idle_reward}
    return Choice(unset(config, settings), reason)


def _obstacles(config: Config) -> list[str]:
    """Returns the problems that would prevent a run with chance codes."""
    if (transition := config.network.transition) != "codes":
        return [f"network.transition is {transition}"]
    spec = network_spec(config, make_spec(config.env))
    return [*map(str, problems(config)), *network_problems(config.network, spec)]


def scale_and_supports(config: Config, env: GymConfig, task: TaskDescription) -> Settings:
    """Returns the reward scale, and the supports that hold the scaled returns."""
    if env.reward_scale is None and not task.has_finished:
        logger.warning(
            "%s: no episode ended within %s random moves, so the reward scale and the "
            "supports do not account for rewards that come later. If there are any, set "
            "env.return_bounds=[lowest,highest] or env.reward_scale",
            env.name,
            f"{task.longest_episode:,}",
        )
    furthest = max(map(abs, env.return_bounds or [math.inf]))
    is_known = 0.0 < furthest < math.inf
    scale = round_scale(1.0 / (task.largest_return or (furthest if is_known else 1.0)))
    reach = furthest * scale if is_known else _largest_return(task, config.targets.gamma)

    network = config.network
    is_transformed = network.support_transform
    if is_transformed is None:
        # Values are expectations over chance, and the mean of transformed returns is too low.
        has_chance = network.num_chance_codes > 0 or env.stochastic
        is_transformed = reach > (LARGEST_PLAIN if has_chance else FINEST_PLAIN)
    # Rounded up, since the scale is rounded too.
    top = math.ceil(transform(reach) * 4) / 4 if is_transformed else math.ceil(reach * 2) / 2
    top = max(top, 2.0)
    size = 2 * round(top * (TRANSFORMED_ATOMS_PER_UNIT if is_transformed else ATOMS_PER_UNIT)) + 1

    # One atom for each result learns faster than many that stay almost empty.
    has_model = network.reads_layout and not network.support_transform
    if task.pays_outcomes and has_model and not is_known:
        top = OUTCOME_REACH
        size = 2 * round(top) + 1
        is_transformed = False

    # The supports suit only this scale and this range.
    has_own_range = not {network.value_support_max, network.reward_support_max} <= {None, top}
    if has_own_range or env.reward_scale not in (None, scale) or task.num_steps == 0:
        return {"env.reward_scale": scale}
    supports = zip(SUPPORT_SETTINGS, (top, size, top, size, is_transformed), strict=True)
    return {"env.reward_scale": scale, **dict(supports)}


def _largest_return(task: TaskDescription, discount: float) -> float:
    """Estimates the largest return, in random-play returns, if its rewards lasted much longer."""
    if task.largest_return == 0.0:
        return UNSEEN_REACH
    horizon = min(1.0 / max(1.0 - discount, 1e-3), LONGER * task.longest_episode)
    return max(task.mean_reward * horizon / task.largest_return, LEAST_REACH)


def round_scale(scale: float) -> float:
    """Rounds to two significant digits, for readability."""
    return float(f"{scale:.1e}")
