"""Self-play for games with seats: every seat samples its moves from the same network's policy.

Shapes: `B` games, `A` actions, `F` features of a frame.
"""

from collections.abc import Callable, Mapping
from dataclasses import asdict
from typing import Any

import numpy as np
import numpy.typing as npt
import torch

from muzero.algorithms.seats.network import SeatNetwork
from muzero.algorithms.seats.recorder import Moves, SeatRecorder
from muzero.envs.base import BatchedEnv, BoolArray, FloatArray, TimeStep
from muzero.envs.seats import sample_actions
from muzero.replay.episode import Segment
from muzero.selfplay.selfplay import NO_EPISODES
from muzero.selfplay.stalled import has_stalled
from muzero.selfplay.tally import Tally, Totals

EXPLORATION = 0.5
"""Probability that an exploring seat plays a random action."""


class SeatModel:
    """The acting copy of the network, on the CPU."""

    def __init__(self, network: SeatNetwork) -> None:
        self._network, self.version = network.eval(), 0

    def load(self, state: Mapping[str, torch.Tensor], version: int) -> None:
        """Loads a state dict and records its version."""
        self._network.load_state_dict(state)
        self.version = version

    @torch.inference_mode()
    def evaluate(self, frame: FloatArray, legal: BoolArray) -> tuple[FloatArray, ...]:
        """Returns the policy `[B, A]`, values `[B]` and action values `[B, A]` of frames."""
        # A copy, because the rounding of a matrix multiplication depends on its alignment.
        network, observation = self._network, torch.tensor(frame)
        heads = network.heads(network.represent(observation), torch.from_numpy(~legal))
        action_values = heads.value[:, None] + network.advantage_unit() * heads.advantages
        return heads.log_policy.exp().numpy(), heads.value.numpy(), action_values.numpy()

    @torch.inference_mode()
    def values(self, frame: FloatArray) -> FloatArray:
        """Returns only the values `[B]` of frames."""
        _, value = self._network.predict(self._network.represent(torch.tensor(frame)))
        return value[:, 0].numpy()


class SeatPlay:
    """Plays `B` games in lockstep, with the interface `Games`.

    In half of the games one seat explores, so that the values of abandoned actions stay current.
    The other seats' moves in those games are dropped, or they would learn to exploit random play.
    """

    def __init__(
        self,
        env: BatchedEnv,
        model: SeatModel,
        make_recorder: Callable[[], SeatRecorder],
        seed: np.random.SeedSequence,
    ) -> None:
        self.env, self.model, self._make_recorder = env, model, make_recorder
        self._rng = np.random.default_rng(seed)
        self.totals, self._tally = Totals(), Tally()
        self._begin()

    def _begin(self) -> None:
        self._recorder = self._make_recorder()
        self._time_step = self.env.reset(int(self._rng.integers(2**63)))
        self._explorers = self._draw_explorers(self.env.batch_size)
        self._moves = np.zeros(self.env.batch_size, np.int64)
        self._scores = np.zeros(self.env.batch_size, np.float64)  # means over the seats

    def play(self, learner_step: int) -> list[Segment]:
        """Plays one move in every game and returns the completed segments."""
        before = self._time_step
        moves = self._decide(before)
        self._time_step = after = self.env.step(moves.action)
        assert after.seat_rewards is not None
        ended = after.terminated | after.truncated
        self._moves += 1
        self._scores += after.seat_rewards.mean(axis=1)
        self._tally.note_games(self._moves[ended], self._scores[ended])
        self._moves[ended], self._scores[ended] = 0, 0.0
        self.totals.env_steps += len(ended)
        self.totals.games += int(ended.sum())
        self.totals.stalled_steps += has_stalled(self.env.spec, self._moves, self.totals)
        self.totals.rewarded_steps += int(after.seat_rewards.any(axis=1).sum())
        self._explorers[ended] = self._draw_explorers(int(ended.sum()))
        return self._recorder.record(before, after, moves, self._final_values(after))

    def _final_values(self, step: TimeStep) -> FloatArray | None:
        """Returns the values `[B, P]` of the seats' final frames; NaN where there is none."""
        if step.final_frame is None:
            return None
        is_known = step.final_frame.any(axis=2)
        values = np.full(is_known.shape, np.nan, np.float32)
        values[is_known] = self.model.values(step.final_frame[is_known])
        return values

    def _draw_explorers(self, count: int) -> npt.NDArray[np.int64]:
        """Returns the seat that explores in each of `count` games; negative if none does."""
        return self._rng.integers(-self.env.spec.num_seats, self.env.spec.num_seats, count)

    def _decide(self, step: TimeStep) -> Moves:
        policy, value, action_values = self.model.evaluate(step.frame, step.legal)
        explores = step.to_play == self._explorers
        uniform = step.legal / step.legal.sum(axis=1, keepdims=True, dtype=np.float32)
        played = policy + (explores * np.float32(EXPLORATION))[:, None] * (uniform - policy)
        action = sample_actions(played, self._rng)
        at = np.arange(len(action)), action
        trace, is_kept = np.minimum(policy[at] / played[at], 1.0), explores | (self._explorers < 0)
        return Moves(action, played, value, action_values[at], trace, is_kept, self.model.version)

    def report(self) -> dict[str, float]:
        """Returns the totals, and the means since the last report, by metric name."""
        totals = {"selfplay/games": self.totals.games, "selfplay/env_steps": self.totals.env_steps}
        return totals | self._tally.report(num_players=1)

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any]]:
        """Returns the arrays and JSON from which `restore` continues exactly."""
        arrays = self._recorder.state() | {
            "observation": self._time_step.frame.copy(),
            "explorers": self._explorers.copy(),
            "moves": self._moves.copy(),
            "scores": self._scores.copy(),
        }
        return arrays, {"env": self.env.state(), **self.lasting_state()}

    def lasting_state(self) -> dict[str, Any]:
        """Returns the JSON of `state` that is still valid if `play` has failed."""
        return {
            "rng": self._rng.bit_generator.state,
            "totals": asdict(self.totals),
            "sums": self._tally.state(),
        }

    def restore(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> str | None:
        """Restores `state`. Returns None, or the reason why new games had to be started."""
        self._rng.bit_generator.state = meta["rng"]
        self.totals = Totals(**meta["totals"])
        self._tally.restore(meta["sums"])
        try:
            if "env" not in meta:
                raise ValueError(NO_EPISODES)
            self._time_step = self.env.restore(meta["env"])
            self._recorder.restore(arrays)
        except ValueError as error:
            self._begin()
            return str(error)
        self._explorers[:] = arrays["explorers"]
        self._moves[:], self._scores[:] = arrays["moves"], arrays["scores"]
        return None
