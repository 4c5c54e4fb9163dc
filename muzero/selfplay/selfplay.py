"""Self-play: plays `B` games in lockstep with the current weights and emits segments.

Shapes: `B` games, `n` searched games, `A` actions.
"""

from collections.abc import Callable
from dataclasses import asdict
from typing import Any

import numpy as np
import numpy.typing as npt

from muzero.config.schema import SelfPlayConfig
from muzero.envs.base import OWNERSHIP, BatchedEnv, TimeStep
from muzero.envs.copy_failures import CopyGuard
from muzero.envs.stacking import FrameStack
from muzero.envs.states import State, states_of
from muzero.inference.rules import RulesModel, model_input, takes_mask
from muzero.replay.episode import Segment
from muzero.replay.ownership import with_final_ownership
from muzero.replay.recorder import Recorder
from muzero.selfplay.best_episode import BestEpisode
from muzero.selfplay.exploration import Explorer
from muzero.selfplay.guesses import Guess, GuessChecks
from muzero.selfplay.model_check import ModelCheck
from muzero.selfplay.schedules import simulations_at, temperatures_at
from muzero.selfplay.searching import BoolArray, Decision, MoveSearcher, RowArray
from muzero.selfplay.stalled import has_stalled
from muzero.selfplay.tally import Tally, Totals
from muzero.selfplay.turn import Turn

BEGUN_ANEW = "%s begins new episodes, since its unfinished ones cannot be continued: %s"
"""Log format for a failed `SelfPlay.restore`; the arguments are the actor and the reason."""
NO_EPISODES = "the checkpoint does not hold them"
"""The reason for a state without the entry `env`, such as one that was saved after an error."""


class SelfPlay:
    """Plays `B` games in lockstep and records them.

    Example:
        >>> segments = selfplay.play(learner_step=0)   # one move in every game

    Args:
        searcher: Must support the `B` games of `env`.
        make_explorers, make_recorder: Called again if all episodes have to be restarted.
        copy_guard: Once it has caught a failure, `play` does nothing. The games keep their state,
            from which self-play with the learned model continues them.
        keeps_best_episode: See `BestEpisode`. It needs one player and discrete actions.
    """

    def __init__(
        self,
        env: BatchedEnv,
        searcher: MoveSearcher,
        config: SelfPlayConfig,
        *,
        make_explorers: Callable[[], list[Explorer]],
        make_recorder: Callable[[], Recorder],
        checks: GuessChecks,
        model_check: ModelCheck | None = None,
        copy_guard: CopyGuard,
        keeps_best_episode: bool,
        seed: np.random.SeedSequence,
    ) -> None:
        self.env = env
        self.model: Any = searcher.model
        """Loads the weights."""
        self.search = searcher.search
        self._searcher = searcher
        self._config = config
        self._make_explorers = make_explorers
        self._make_recorder = make_recorder
        self._checks = checks
        self._model_check = model_check
        self.copy_guard = copy_guard

        self.totals = Totals()
        self._tally = Tally()
        self.best_episode = BestEpisode(is_on=keeps_best_episode and not env.spec.is_batched)

        env_seed, own_seed = seed.spawn(2)
        self._rng = np.random.default_rng(own_seed)
        self._reset(int(env_seed.generate_state(1)[0]))

    def _reset(self, seed: int) -> None:
        """Starts a new episode in every game."""
        num_games = self.env.batch_size
        self.explorers = self._make_explorers()
        """The explorers in use, in the order in which they act."""
        self._recorder = self._make_recorder()
        self._checks.forget_episodes()
        self._stack = FrameStack(self.env.spec, num_games)
        self.moves = np.zeros(num_games, np.int64)
        """`[B]` moves played in the current episodes."""
        self._scores = np.zeros(num_games, np.float64)  # for player 0

        self._time_step = self.env.reset(seed)
        self.best_episode.begin(self._time_step.frame)
        self._begin_episodes(np.ones(num_games, np.bool_))

    @property
    def observation(self) -> npt.NDArray[Any]:
        """`[B, *O]` observations of the current positions."""
        return self._stack.observation

    @property
    def legal(self) -> npt.NDArray[np.bool_]:
        """`[B, A]` legal action masks of the current positions."""
        return self._time_step.legal

    def play(self, learner_step: int) -> list[Segment]:
        """Plays one move in every game and returns the completed segments."""
        if copy_failure_of(self):
            return []
        turn = self._next_turn(learner_step)

        # Search, except where an opening or a plan makes that unnecessary.
        for explorer in self.explorers:
            explorer.before_search(turn, self._rng)
        self._checks.check_observations(turn)
        with self.copy_guard.catching():
            self._search(turn)
        if self.copy_guard.failure:
            self._searcher.forget()
            return []

        # Choose the search's actions, or random ones.
        for explorer in self.explorers:
            explorer.after_search(turn, self._rng)

        # Step. The position is stored first, because an environment may reuse its arrays.
        self._record_position(turn)
        if self._model_check is not None:
            with self.copy_guard.catching():
                self._model_check.before_step(turn)
        after = self.env.step(turn.action)
        self._observe(turn, after)

        # Record the results, and move on to the next positions.
        segments = self._record_outcome(turn, after)
        self._advance(turn, after)
        return segments

    def _next_turn(self, learner_step: int) -> Turn:
        return Turn(
            self._time_step,
            self._stack.observation,
            self.moves,
            learner_step,
            self.totals,
            self.env.spec.actions,
            self._recorder.policy_size,
        )

    def _search(self, turn: Turn) -> None:
        """Writes the targets of the searched games into `turn`, and the actions that it lacks."""
        rows = np.flatnonzero(turn.is_searched)
        if len(rows) == 0:
            return
        decision = self._decide(turn, rows)
        turn.policy[rows] = decision.policy
        turn.has_policy[rows] = decision.has_policy
        turn.root_value[rows] = decision.root_value
        is_open = ~turn.has_action[rows]
        turn.action[rows[is_open]] = decision.action[is_open]

    def _decide(self, turn: Turn, rows: RowArray) -> Decision:
        """Searches the games at the indices `rows` `[n]`, with one model for both players."""
        return self._search_with(turn, self._searcher, rows)

    def _search_with(self, turn: Turn, searcher: MoveSearcher, rows: RowArray) -> Decision:
        config, settings = self._config, searcher.search.settings
        decision = searcher.decide(
            rows,
            turn.observation,
            turn.step.legal,
            self._states,
            temperatures_at(config, turn.learner_step, turn.moves[rows], settings.kind),
            self._rng,
            simulations_at(config, turn.learner_step, settings.num_simulations),
        )
        self._tally.note_searches(decision)
        self._tally.note_calls(*searcher.network_calls)
        self.totals.simulations += searcher.num_simulations_made
        return decision

    def _states(self, rows: npt.NDArray[np.integer]) -> list[State] | None:
        """Returns the simulator states of the games `rows`, if the model uses the rules."""
        return (
            states_of(self.env, rows.tolist())
            if isinstance(self._searcher.model, RulesModel)
            else None
        )

    def _record_position(self, turn: Turn) -> None:
        step = turn.step
        self._recorder.record(
            frame=step.frame,
            legal=step.legal,
            to_play=step.to_play,
            action=turn.action,
            policy=turn.policy,
            has_policy=turn.has_policy,
            behaviour=turn.behaviour,
            root_value=turn.root_value,
            version=self.model.version,
            sampled=turn.is_sampled,
        )
        # A simulator spends a step on its idle games too, so they count against the budget.
        num_opening = int(np.count_nonzero(step.playing & ~turn.is_sampled))
        self.totals.env_steps += len(turn.is_sampled) - num_opening
        self.totals.opening_steps += num_opening

    def _record_outcome(self, turn: Turn, after: TimeStep) -> list[Segment]:
        """Records the results of the moves, and returns the segments that they complete."""
        self.totals.rewarded_steps += int(np.count_nonzero(after.score))
        next_to_play, final_value = after.to_play, None
        if after.truncated.any():
            final_value, next_to_play = self._value_after_truncation(after, turn.observation)
        segments = self._recorder.outcome(
            reward=after.reward,
            next_to_play=next_to_play,
            terminated=after.terminated,
            truncated=after.truncated,
            final_frame=after.final_frame,
            final_value=final_value,
            # A stored mask would also make reanalyze search the final state.
            final_legal=after.final_legal if takes_mask(self.model) else None,
            info=after.info,
        )
        if OWNERSHIP in dict(self.env.spec.info_shapes):
            segments = [with_final_ownership(segment) for segment in segments]
        return segments

    def _value_after_truncation(
        self, after: TimeStep, observation: npt.NDArray[Any]
    ) -> tuple[npt.NDArray[np.float32], npt.NDArray[np.int32]]:
        """Returns the `[B]` bootstrap values and players to move after truncation."""
        if after.final_frame is None or after.final_to_play is None:
            raise AssertionError(
                f"{self.env.spec.name}: truncated episodes without their final frame"
            )
        truncated_rows = np.flatnonzero(after.truncated)
        channels = self.env.spec.frame_shape[0]
        following = np.concatenate(
            [observation[truncated_rows][:, channels:], after.final_frame[truncated_rows]], axis=1
        )
        value = np.zeros(len(after.truncated), np.float32)
        legal = None if after.final_legal is None else after.final_legal[truncated_rows]
        value[truncated_rows] = self.model.values(model_input(self.model, following, legal))
        return value, np.where(after.truncated, after.final_to_play, after.to_play)

    def _observe(self, turn: Turn, after: TimeStep) -> None:
        """Shows the results of the moves to the search, the explorers and the checks."""
        if turn.is_sampled.any():
            ended = after.terminated | after.truncated
            self._searcher.follow(turn.action, goes_on=turn.is_sampled & ~ended)
        for explorer in self.explorers:
            explorer.observe(turn, after)
        if self._model_check is not None:
            self._model_check.after_step(turn, after)

        for guess in self._checks.refuted(turn, after):
            self.explorers = [each for each in self.explorers if guess not in each.relies_on]
            if guess is Guess.USELESS_LOOPS:
                self._searcher.allow_loops()

    def _advance(self, turn: Turn, after: TimeStep) -> None:
        """Makes `after` the current positions, some of which begin new episodes."""
        before = turn.step
        self.best_episode.add(turn.action, before.playing)
        self.moves += 1
        self._scores += np.where(before.to_play == 0, after.score, -after.score)
        self._stack.push(after.frame)
        self._time_step = after

        ended = after.terminated | after.truncated
        if ended.any():
            self._note_episodes(ended & before.playing)
            self._tally.note_truncations(self._scores[after.truncated & before.playing])
            self.best_episode.end(ended, self._scores, after.frame)
            self._begin_episodes(ended)
        self.totals.stalled_steps += has_stalled(self.env.spec, self.moves, self.totals)

    def _note_episodes(self, ended: BoolArray) -> None:
        self.totals.games += int(ended.sum())
        self._tally.note_games(self.moves[ended], self._scores[ended])

    def _begin_episodes(self, is_new: BoolArray) -> None:
        """Prepares the games `is_new` `[B]`, which the environment has just reset."""
        self._stack.reset_rows(is_new, self._time_step.frame)
        self.moves[is_new] = 0
        self._scores[is_new] = 0.0
        for explorer in self.explorers:
            explorer.begin(is_new, self._rng)

    def report(self) -> dict[str, float]:
        """Returns the totals, and the means since the last report, by metric name."""
        totals = {
            "selfplay/games": self.totals.games,
            "selfplay/env_steps": self.totals.env_steps,
            "selfplay/opening_steps": self.totals.opening_steps,
        }
        return totals | self._tally.report(self.env.spec.num_players)

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any]]:
        """Returns the arrays and JSON from which `restore` continues exactly."""
        trees, tree_kind = self._searcher.state()
        arrays = self._recorder.state() | trees | self._checks.state()
        arrays |= {
            "observation": self._stack.state(),
            "moves": self.moves.copy(),
            "scores": self._scores.copy(),
        }
        for explorer in self.explorers:
            arrays |= explorer.state()
        return arrays, {"env": self.env.state(), "trees": tree_kind, **self.lasting_state()}

    def lasting_state(self) -> dict[str, Any]:
        """Returns the JSON of `state` that is still valid if `play` has failed."""
        meta = {
            "rng": self._rng.bit_generator.state,
            "totals": asdict(self.totals),
            "sums": self._tally.state(),
        }
        if best := self.best_episode.state():
            meta["best_episode"] = best
        return meta

    def restore(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> str | None:
        """Restores the result of `state`.

        Returns:
            None, or the reason why the unfinished episodes had to be replaced by new ones.
        """
        self._rng.bit_generator.state = meta["rng"]
        self.totals = Totals(**meta["totals"])
        self._tally.restore(meta["sums"])
        self.best_episode.restore(meta.get("best_episode"))
        try:
            self._restore_episodes(arrays, meta)
        except Exception as error:  # the user's environment may have changed in any way
            self._reset(int(self._rng.integers(2**32)))
            self._searcher.forget()
            is_ours = type(error) is ValueError
            return str(error) if is_ours else f"{type(error).__name__}: {error}"
        return None

    def _restore_episodes(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> None:
        if "env" not in meta:
            raise ValueError(NO_EPISODES)
        if len(arrays["moves"]) != self.env.batch_size:
            raise ValueError(
                f"{len(arrays['moves'])} games were saved, and {self.env.batch_size} are played now"
            )
        for explorer in self.explorers:
            explorer.restore(arrays)
        self._time_step = self.env.restore(meta["env"])
        self._recorder.restore(arrays)
        self._stack.restore(arrays["observation"])
        self._checks.restore(arrays)
        self.moves[:] = arrays["moves"]
        self._scores[:] = arrays["scores"]
        with self.copy_guard.catching():
            self._searcher.restore(arrays, meta.get("trees"), self._stack.observation, self._states)


def copy_failure_of(games: object) -> str | None:
    """Returns why the self-play of any algorithm has paused until it is rebuilt, if it has."""
    return games.copy_guard.failure if isinstance(games, SelfPlay) else None
