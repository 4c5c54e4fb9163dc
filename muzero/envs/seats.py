"""Games with seats, in which each player sees only its own observations and has its own rewards.

Shapes: `B` games, `P` seats, `A` actions, `F` features of one seat's observation.
"""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Sequence
from contextlib import closing
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.adapter_checks import check_actions, check_batch_size, digests
from muzero.envs.base import BatchedEnv, BoolArray, EnvSpec, FloatArray, TimeStep
from muzero.envs.interface import saved_interface

PLAYING, TERMINATED, TRUNCATED = 0, 1, 2
"""The values of `TimeStep.seat_ends`."""
LONGEST_REPLAY = 100_000
"""Most actions kept per game for `restore` to replay."""
STEPS_PER_ROUND = "steps_per_round"
"""Entry of `env.interface`: the environment's steps in which every seat can move once."""
STANDARDIZES = "standardizes"
"""Entry of `env.interface`: whether the network standardizes observations."""
COUNTS_MOVES = "counts_moves"
"""Entry of `env.interface` that no new run sets; see `counts_moves`."""
_BITS = 2**64 - 1


def counts_moves(config: EnvConfig) -> bool:
    """Returns whether the run's limits count moves instead of steps.

    Such a run also bootstraps truncated seats without their final observations.
    """
    return bool(saved_interface(config).get(COUNTS_MOVES))


def standardizes(config: EnvConfig) -> bool:
    """Returns whether the network standardizes observations."""
    if config.interface is None:
        return isinstance(config, GymConfig)
    return bool(saved_interface(config).get(STANDARDIZES))


def next_seed(seed: int) -> int:
    """Returns a 64-bit hash of `seed` (SplitMix64). Seeding a generator costs more than a hand."""
    x = (seed + 0x9E3779B97F4A7C15) & _BITS
    x = ((x ^ x >> 30) * 0xBF58476D1CE4E5B9) & _BITS
    x = ((x ^ x >> 27) * 0x94D049BB133111EB) & _BITS
    return x ^ x >> 31


class SeatGame(ABC):
    """One game in which one seat moves at a time. Simultaneous moves are made in turn, unseen."""

    seat: int
    """The seat to move, or -1 if the game is over."""
    left: Sequence[tuple[int, int]] = ()
    """The seats whose episodes the last move ended, each with `TERMINATED` or `TRUNCATED`.

    At the end of a game, all others count as terminated. A seat that has left may still be paid.
    """
    has_stepped = True
    """Whether the environment took a step; false while a joint action is incomplete."""

    @abstractmethod
    def reset(self, seed: int) -> None:
        """Starts a game whose chance events derive from `seed`."""

    @abstractmethod
    def step(self, action: int) -> Sequence[float] | None:
        """Plays a legal action, and returns the rewards `[P]`; None if there are none."""

    @abstractmethod
    def observe(self, features: FloatArray, legal: BoolArray) -> None:
        """Writes what the seat to move sees, and its legal actions, to zeroed `[F]` and `[A]`."""

    def truncate(self) -> Sequence[float] | None:
        """Ends the game at a limit. Returns the rewards `[P]` not yet paid, and extends `left`."""
        return None

    def observe_final(self, seat: int, features: FloatArray) -> bool:
        """Writes the observation from which a truncated seat would move next, if that is known."""
        return False

    def close(self) -> None:  # noqa: B027  (optional)
        """Releases the game's resources."""


def seat_spec(config: EnvConfig, *, num_features: int, num_seats: int, **fields: Any) -> EnvSpec:
    """Returns the spec of a game with seats, whose frames `SeatFrames` builds."""
    return EnvSpec(
        name=config.name,
        frame_shape=(num_features * config.num_stacked_frames + num_seats,),
        frame_dtype=np.dtype(np.float32),
        num_seats=num_seats,
        **fields,
    )


class SeatFrames:
    """Builds the frames of one game: the mover's last observations, then its one-hot seat.

    Stacking happens here, because consecutive positions of a game belong to different seats.
    """

    def __init__(self, spec: EnvSpec, num_stacked: int) -> None:
        self.num_stacked, self._seat_offset = num_stacked, spec.frame_shape[0] - spec.num_seats
        self.num_features = self._seat_offset // num_stacked
        """Size `F`. The newest observation comes first in a frame."""
        self._seen: dict[int, deque[FloatArray]] = {}

    def complete(self, frame: FloatArray, seat: int, *, is_final: bool = False) -> None:
        """Completes a frame that holds only the newest observation of `seat`.

        Args:
            is_final: The seat does not move here, so later frames omit this observation.
        """
        frame[self._seat_offset + seat] = 1.0
        if self.num_stacked > 1:
            seen = self._seen.setdefault(seat, deque(maxlen=self.num_stacked))
            seen = seen.copy() if is_final else seen
            seen.appendleft(frame[: self.num_features].copy())
            frame[: len(seen) * self.num_features] = np.concatenate(seen)

    def forget(self) -> None:
        """Starts a new game."""
        self._seen.clear()


class SeatBatch:
    """A `BatchedEnv` of games with seats. `to_play` is the seat.

    `final_frame` is `[B, P, *frame]`, with zeros for the seats that have no final observation.
    The state of a game is its seed and the actions since its start, which `restore` replays.
    """

    def __init__(self, config: EnvConfig, spec: EnvSpec, games: Sequence[SeatGame]) -> None:
        self.spec, self.batch_size, self._games = spec, len(games), games
        self._frames = [SeatFrames(spec, config.num_stacked_frames) for _ in games]
        self._max_steps, self._counts_moves = config.max_episode_steps, counts_moves(config)
        self._seeds = [0] * len(games)
        self._actions: list[list[int]] = [[] for _ in games]
        self._num_moves, self._num_steps = [0] * len(games), [0] * len(games)
        self.at_limit = np.zeros(len(games), np.bool_)
        """`[B]` games that `env.max_episode_steps` truncated in the last `step`."""

    def reset(self, seed: int) -> TimeStep:
        """Starts `B` new games. The deals of game `i` derive from `seed` and `i`."""
        for row in range(self.batch_size):
            self._start(row, next_seed(next_seed(seed) + row))
        return self._standing()

    def step(self, actions: ActionArray) -> TimeStep:
        """Plays `actions[B]` and restarts the games that ended. Raises ValueError if illegal."""
        actions = np.asarray(actions)
        check_actions(self.spec, self._legal, actions)
        rewards = np.zeros((self.batch_size, self.spec.num_seats), np.float32)
        ends, is_over = np.zeros(rewards.shape, np.int8), np.zeros(self.batch_size, np.bool_)
        self.at_limit = np.zeros_like(is_over)
        self._final: FloatArray | None = None
        for row, (game, action) in enumerate(zip(self._games, actions.tolist(), strict=True)):
            if (gained := self._move(row, action)) is not None:
                rewards[row] = gained
            is_cut = game.seat >= 0 and self._num_steps[row] == self._max_steps
            if is_cut:
                ends[row], is_over[row], self.at_limit[row] = TRUNCATED, True, True
                if (pending := game.truncate()) is not None:
                    rewards[row] += pending
            elif game.seat < 0:
                ends[row], is_over[row] = TERMINATED, True
            for seat, end in game.left:
                ends[row, seat] = end
            if (is_cut or game.left) and not self._counts_moves and TRUNCATED in ends[row]:
                self._observe_final(row, ends[row])
            if is_cut or game.seat < 0:
                self._start(row, next_seed(self._seeds[row] ^ _BITS))
        if not np.isfinite(rewards).all():
            raise ValueError(f"{self.spec.name}: a reward is NaN or infinite")
        reward = rewards[np.arange(self.batch_size), self._to_play]
        truncated = is_over & (ends == TRUNCATED).any(axis=1)
        self._observe()
        return TimeStep(
            frame=self._frame,
            legal=self._legal,
            to_play=self._to_play,
            reward=reward,
            score=reward.copy(),
            terminated=is_over & ~truncated,
            truncated=truncated,
            final_frame=self._final,
            seat_rewards=rewards,
            seat_ends=ends,
        )

    def state(self) -> dict[str, Any]:
        """Returns each game's seed and actions, and a digest of its frame."""
        return {
            "seeds": list(self._seeds),
            "actions": [list(actions) for actions in self._actions],
            "num_steps": list(self._num_moves),
            "digests": digests(self._frame),
        }

    def restore(self, state: dict[str, Any]) -> TimeStep:
        """Replays the games of `state`. Raises ValueError if that gives other positions."""
        check_batch_size(self.spec, len(state["seeds"]), self.batch_size)
        if max(state["num_steps"]) > LONGEST_REPLAY:
            raise ValueError(f"a game has lasted more than {LONGEST_REPLAY:,} moves")
        differs = ValueError(
            f"{self.spec.name} is not reproducible from the same seed and actions; it must take "
            "all its randomness from the seed of reset"
        )
        for row, (game, actions) in enumerate(zip(self._games, state["actions"], strict=True)):
            self._start(row, state["seeds"][row])
            for action in actions:
                frame = np.zeros(self.spec.frame_shape, np.float32)
                legal = np.zeros(self.spec.num_actions, np.bool_)
                game.observe(frame, legal)
                self._frames[row].complete(frame, game.seat)
                if legal[action]:
                    self._move(row, action)
                if not legal[action] or game.seat < 0:
                    raise differs
        step = self._standing()
        if digests(step.frame) != state["digests"]:
            raise differs
        return step

    def close(self) -> None:
        """Closes the games."""
        for game in self._games:
            game.close()

    def _move(self, row: int, action: int) -> Sequence[float] | None:
        game = self._games[row]
        rewards = game.step(action)
        self._num_moves[row] += 1
        self._num_steps[row] += game.has_stepped or self._counts_moves
        if self._num_moves[row] <= LONGEST_REPLAY:
            self._actions[row].append(action)
        return rewards

    def _observe_final(self, row: int, ends: npt.NDArray[np.int8]) -> None:
        if self._final is None:
            shape = (self.batch_size, self.spec.num_seats, *self.spec.frame_shape)
            self._final = np.zeros(shape, np.float32)
        for seat in np.flatnonzero(ends == TRUNCATED).tolist():
            if self._games[row].observe_final(seat, frame := self._final[row, seat]):
                self._frames[row].complete(frame, seat, is_final=True)

    def _start(self, row: int, seed: int) -> None:
        game = self._games[row]
        game.reset(seed)
        if game.seat < 0:  # chance alone has decided it, as a natural does in blackjack
            for _ in range(100):
                game.reset(seed := next_seed(seed))
                if game.seat >= 0:
                    break
            else:
                raise ValueError(f"{self.spec.name}: games end before any player has moved")
        self._frames[row].forget()
        self._seeds[row], self._actions[row] = seed, []
        self._num_moves[row] = self._num_steps[row] = 0

    def _standing(self) -> TimeStep:
        self._observe()
        return TimeStep.standing(self._frame, self._legal, self._to_play)

    def _observe(self) -> None:
        frame: npt.NDArray[Any] = np.zeros((self.batch_size, *self.spec.frame_shape), np.float32)
        legal = np.zeros((self.batch_size, self.spec.num_actions), np.bool_)
        for game, frames, own, mask in zip(self._games, self._frames, frame, legal, strict=True):
            game.observe(own, mask)
            frames.complete(own, game.seat)
        if not legal.any(axis=1).all():
            raise ValueError(f"{self.spec.name}: the player to move has no legal action")
        self._frame, self._legal = frame, legal
        self._to_play = np.array([game.seat for game in self._games], np.int32)


def check_seats(env: BatchedEnv, num_steps: int = 500) -> None:
    """Plays randomly and closes `env`. Raises ValueError if it fails or is not reproducible."""
    with closing(env):
        step, rng = env.reset(0), np.random.default_rng(0)
        for number in range(1, num_steps + 1):
            step = env.step(sample_actions(step.legal, rng))
            if number % 50 == 7:
                step = env.restore(env.state())


def sample_actions(policy: npt.NDArray[Any], rng: np.random.Generator) -> npt.NDArray[np.int32]:
    """Samples actions `[B]` in proportion to `policy` `[B, A]`, never one of weight 0."""
    sums = np.cumsum(policy, axis=1, dtype=np.float64)
    drawn = rng.random((len(sums), 1)) * sums[:, -1:]
    actions: npt.NDArray[np.int32] = (sums > drawn).argmax(axis=1).astype(np.int32)
    return actions


def masked_softmax(logits: npt.NDArray[Any], legal: BoolArray) -> npt.NDArray[Any]:
    """Returns probabilities `[B, A]` that are 0 for illegal actions."""
    logits = np.where(legal, logits, -np.inf)
    weights = np.exp(logits - logits.max(axis=1, keepdims=True))
    policy: npt.NDArray[Any] = weights / weights.sum(axis=1, keepdims=True)
    return policy
