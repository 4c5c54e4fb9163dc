"""Random-policy probe, which measures what an environment does not declare, such as reward size.

Shapes: `B` games played at once, `T` steps.
"""

import math
from dataclasses import dataclass, field, replace
from itertools import compress
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.base import EnvSpec
from muzero.envs.layout import frame_values
from muzero.envs.normalization import Moments
from muzero.envs.probe_progress import count_moves
from muzero.envs.registry import make_env
from muzero.envs.stacking import FrameStack
from muzero.envs.task.draws import DrawWatch
from muzero.envs.task.hidden_state import MOST_FEATURES, Trace
from muzero.envs.task.loops import LoopFinder, Loops, joined
from muzero.layouts.base import Layout
from muzero.layouts.registry import all_layouts

NUM_ROWS = 16
NUM_MOVES = 2_048
RARE_CHANCE = 0.02
"""Randomness in a smaller fraction of moves is ignored: it may be an unobserved time limit."""


@dataclass(frozen=True, slots=True)
class RandomPlay:
    """The results of random play, in the environment's own units."""

    rewards: npt.NDArray[np.float64] = field(repr=False)
    """`[T, B]` reward of each move, for its mover."""
    onward: npt.NDArray[np.float64] = field(repr=False)
    """`[T, B]` sign of the following return: 0 at an episode end, -1 if the opponent moves next."""
    discount: float
    longest: int
    """Most moves in one episode."""
    num_ends: int
    """Episodes that terminated; truncated ones do not count."""
    stochastic: bool
    """Whether a discrete action had different outcomes at one observation; False with stacking."""
    num_aliased: int
    """Positions whose observation had been seen before with different legal actions."""
    has_illegal_actions: bool
    """Whether a mask excluded an action in any position."""
    moments: Moments | None
    """Frame statistics, unless `env.normalize_observations` is false or frames have no units."""
    steps: tuple[npt.NDArray[Any], ...] | None = field(default=None, repr=False)
    """If a layout needs them, for the first moves that ended no episode: the numbers before them,
    the actions, and the numbers after them.
    """
    loops: Loops | None = field(default=None, repr=False)
    """None with stacking or continuous actions."""
    trace: Trace | None = field(default=None, repr=False)
    """The first steps, if an observation is one short vector."""
    draws_random_numbers: bool = False
    """On a grid or table, whether a move that ended no episode was seen to do so."""

    @property
    def num_steps(self) -> int:
        """Total moves of all games."""
        return self.rewards.size

    @property
    def omits_state(self) -> bool:
        """Whether observations often fail to determine the legal actions. Go's ko is rarer."""
        return self.num_aliased > RARE_CHANCE * self.num_steps

    @property
    def finished(self) -> float:
        """Fraction of the games that played at least one whole episode."""
        return float(np.mean(np.any(self.onward == 0.0, axis=0)))

    @property
    def largest_reward(self) -> float:
        """Largest absolute reward."""
        return float(np.abs(self.rewards).max())

    @property
    def mean_reward(self) -> float:
        """Mean absolute reward of a move."""
        return float(np.abs(self.rewards).mean())

    @property
    def largest_return(self) -> float:
        """Largest absolute discounted return from any position to the end of episode or probe."""
        following, largest = np.zeros(self.rewards.shape[1]), 0.0
        for reward, sign in zip(self.rewards[::-1], self.onward[::-1], strict=True):
            following = reward + self.discount * sign * following
            largest = max(largest, float(np.abs(following).max()))
        return largest

    @property
    def scores(self) -> npt.NDArray[np.float64]:
        """The sum of the rewards of each finished episode."""
        totals, ends = self.rewards.cumsum(0).T, (self.onward == 0.0).T
        each = (np.diff(total[end], prepend=0.0) for total, end in zip(totals, ends, strict=True))
        return np.concatenate(list(each))

    @property
    def found_nothing(self) -> bool:
        """Whether all moves had the same reward, zero or a cost, and no episode terminated."""
        return self.num_ends == 0 and bool((self.rewards == min(0.0, self.rewards.flat[0])).all())


def _num_kept_steps(spec: EnvSpec, values: npt.NDArray[Any]) -> int:
    """Returns how many steps the layouts need, given the numbers of the latest ones."""
    return max(each.num_sample_steps(spec, values) for each in all_layouts(Layout).values())


def play_randomly(
    config: EnvConfig,
    discount: float,
    *,
    num_moves: int = NUM_MOVES,
    num_rows: int = NUM_ROWS,
    max_moves: int = 0,
    compares_stacks: bool = False,
) -> RandomPlay:
    """Plays about `num_moves` random moves in `num_rows` games at once, with a fixed seed.

    Args:
        max_moves: Play continues up to this many moves until every game has finished an episode.
        compares_stacks: Whether to look for chance and loops even if frames are stacked.
    """
    env = make_env(replace(config, staggered=False), num_rows)
    rng = np.random.default_rng(0)
    rewards: list[npt.NDArray[np.float32]] = []
    onward: list[npt.NDArray[np.float64]] = []
    lasted, longest, num_ends = np.zeros(num_rows, np.int64), 0, 0
    finished = np.zeros(num_rows, np.bool_)
    # Hashes, because images take much memory.
    outcomes: dict[int, int] = {}
    masks: dict[int, int] = {}
    compares = (compares_stacks or config.num_stacked_frames == 1) and not env.spec.actions.is_row
    loop_finder = LoopFinder(num_rows)
    loops: list[Loops] = []
    num_again = num_different = num_aliased = 0
    stack = FrameStack(env.spec, num_rows)
    if isinstance(config, GymConfig):
        measures = config.normalize_observations is not False
    else:
        measures = env.spec.frame_dtype == np.float32
    moments, has_illegal_actions = None, False
    draws = False
    watch = DrawWatch(env)
    layout = env.spec.layout
    steps: list[tuple[npt.NDArray[Any], ...]] = []
    num_kept = _num_kept_steps(env.spec, np.zeros((0, 0)))
    traced: list[tuple[npt.NDArray[Any], ...]] = []
    is_short = env.spec.observation_shape[0] + env.spec.num_actions <= MOST_FEATURES
    keeps_trace = len(env.spec.observation_shape) == 1 and is_short
    try:
        now = env.reset(seed=0)
        if measures:
            moments = Moments(frame_values(env.spec.layout, now.frame).shape[1:])
        ended = np.ones(num_rows, np.bool_)
        while len(rewards) < math.ceil(num_moves / num_rows) or (
            len(rewards) < max_moves // num_rows and not finished.all()
        ):
            mover, frame, playing = now.to_play, now.frame, now.playing
            stack.push(frame)
            stack.reset_rows(ended, frame)
            seen = [hash(observation.tobytes()) for observation in stack.observation]
            for key, legal in zip(compress(seen, playing), now.legal[playing], strict=True):
                mask = hash(legal.tobytes())
                num_aliased += masks.setdefault(key, mask) != mask
            has_illegal_actions |= not now.legal[playing].all()
            if moments is not None and playing.any():
                moments.add(frame_values(env.spec.layout, frame[playing]))
            actions = env.spec.actions.random_moves(now.legal, rng)
            previous = now
            is_watched = len(steps) * num_rows < num_kept and isinstance(config, GymConfig)
            if is_watched and not draws:
                watch.before_step(ended)
            now = env.step(actions)
            count_moves("rewards and chance", num_rows)
            ended = now.terminated | now.truncated
            finished |= ended
            draws = draws or (is_watched and watch.has_drawn(ended))
            if len(steps) * num_rows < num_kept:
                before, after = (
                    frame_values(layout, each).reshape(num_rows, -1) for each in (frame, now.frame)
                )
                steps.append((before[~ended], actions[~ended], after[~ended]))
                num_kept = _num_kept_steps(env.spec, after[~ended])
            if keeps_trace and len(traced) * num_rows < NUM_MOVES:
                encoded = actions if actions.ndim > 1 else np.eye(env.spec.num_actions)[actions]
                values = frame_values(layout, frame).astype(np.float64)
                traced.append((values, encoded.astype(np.float64), now.score.astype(float), ended))
            num_ends += int(now.terminated.sum())
            lasted += 1
            longest = max(longest, int(lasted.max()))
            lasted[ended] = 0
            rewards.append(now.score)
            if compares:
                loops.append(loop_finder.add(previous, actions, now.score, now))
            onward.append(np.where(ended, 0.0, np.where(now.to_play == mover, 1.0, -1.0)))
            for row in np.flatnonzero(~now.truncated) if compares else ():
                move = hash((seen[row], int(actions[row])))
                # The frame after an end belongs to the next episode.
                following = b"" if ended[row] else now.frame[row].tobytes()
                outcome = hash((float(now.score[row]), following))
                num_again += move in outcomes
                num_different += outcomes.setdefault(move, outcome) != outcome
    finally:
        env.close()
    return RandomPlay(
        rewards=np.array(rewards, np.float64),
        onward=np.array(onward),
        discount=discount,
        longest=longest,
        num_ends=num_ends,
        stochastic=num_different > RARE_CHANCE * num_again,
        num_aliased=num_aliased,
        has_illegal_actions=has_illegal_actions,
        moments=moments,
        steps=tuple(map(np.concatenate, zip(*steps, strict=True))) if steps else None,
        loops=joined(loops) if loops else None,
        trace=Trace(*map(np.stack, zip(*traced, strict=True))) if traced else None,
        draws_random_numbers=draws,
    )


def omitted_state(config: EnvConfig, played: RandomPlay) -> str | None:
    """Returns a warning if equal observations had different legal actions, otherwise None."""
    if not played.num_aliased:
        return None
    own = isinstance(config, GymConfig)
    fix = (
        "Add the missing state to the observation" if own else "Use a game whose tensor is complete"
    )
    return (
        f"{config.name}: observations omit part of the state. In {played.num_aliased:,} of "
        f"{played.num_steps:,} random positions, an observation that had been seen before had "
        "different legal actions. Unless the network observes the mask, as that of action values "
        f"does, it cannot tell such positions apart, which limits how well it can play. {fix}, or "
        "raise env.num_stacked_frames if recent frames reveal that state"
    )


def no_reward_warning(config: EnvConfig, moves: str, num_episodes: int) -> str:
    """Returns the warning that all rewards were 0 in `moves`, such as "100 random moves"."""
    causes = [
        "the reward is too rare to find by chance (add intermediate rewards or start closer to the "
        "goal)",
        "episodes are truncated before it comes (raise env.max_episode_steps or the time limit in "
        "a new run)",
    ]
    if isinstance(config, GymConfig):
        causes.append("step() does not return it, or a wrapper drops it")
        if config.num_players == 2:
            causes.append("a PettingZoo game does not set self.rewards in the step that earns it")
    return (
        f"{config.name}: every reward was 0 in {moves} ({num_episodes:,} finished episodes), and "
        f"the agent learns nothing until it finds one. Likely causes: {'; '.join(causes)}"
    )
