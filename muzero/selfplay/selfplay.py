"""Self-play: plays `B` games in lockstep with the current weights and emits segments.

Shapes: `B` games, `A` actions.
"""

from bisect import bisect_right
from collections.abc import Callable, Sequence
from dataclasses import asdict
from typing import Any

import numpy as np
import numpy.typing as npt

from mcts import Model, Search, SearchSettings
from mcts.pipeline import SearchPair
from muzero.config.graph import GraphConfig
from muzero.config.schema import SelfPlayConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import OWNERSHIP, BatchedEnv, TimeStep
from muzero.envs.stacking import FrameStack
from muzero.envs.states import SpotCheckedEnv, State, states_of
from muzero.envs.task.loops import LoopFinder
from muzero.envs.task.outcomes import MIN_CONTRADICTIONS, OutcomeCheck
from muzero.inference.entity_models import LearnedModel
from muzero.inference.pair import ModelPair
from muzero.inference.rules import RulesModel, SearchModel, model_input, takes_mask
from muzero.inference.slots import EveryAction, Slots
from muzero.planning.model import PackedModel
from muzero.replay.episode import AS_POLICY, UNKNOWN, Segment
from muzero.replay.ownership import with_final_ownership
from muzero.replay.recorder import Recorder
from muzero.selfplay.best_episode import BestEpisode
from muzero.selfplay.epsilon_ladder import EpsilonLadder
from muzero.selfplay.held_actions import HeldActions
from muzero.selfplay.openings import Openings
from muzero.selfplay.opponents import NoOpponents
from muzero.selfplay.planned import NO_PLAN, PlannedMoves
from muzero.selfplay.searching import Decision, MoveSearcher
from muzero.selfplay.stalled import has_stalled
from muzero.selfplay.tally import Tally, Totals

BEGUN_ANEW = "%s begins new episodes, since its unfinished ones cannot be continued: %s"
"""Log format for a failed `SelfPlay.restore`; the arguments are the actor and the reason."""
NO_EPISODES = "the checkpoint does not hold them"
"""The reason for a state without the entry `env`, such as one that was saved after an error."""


class SelfPlay:
    """Plays `B` games in lockstep and records them.

    Opening moves (see `Openings`) are played without a search. Those games are left out of the
    search batch (see `MoveSearcher`), so they cost nothing.

    Example:
        >>> segments = selfplay.play(learner_step=0)   # one move in every game

    Args:
        search: Must support `B` games. Its settings define the noise and the simulation count.
        root_value: `mean`, `policy` or `best`; see `SearchConfig.root_value`.
        make_slots: Given the model, builds the mapping from search candidates to actions.
        head, tail: Context positions before and after a segment; see `Recorder`.
        opponents: League opponents. By default the model plays both sides of every game.
        revisit_cost: See `SearchConfig.revisit_cost`.
        idle_reward: See `SearchConfig.idle_reward`.
        min_trust: See `ReanalyzeConfig.min_trust`.
        max_policy_actions: See `ReplayConfig.max_policy_actions`.
        check_observation: Receives each batch of observations; see `ConversionCheck`.
        keeps_best_episode: See `BestEpisode`. It needs one player and discrete actions.
        assumes_no_chance: See `NO_CHANCE`. Unless it is None, self-play tests that guess.
        graph: The hyperparameters of `config.graph_simulations`.
        needs_targets: Whether the learner reads the policies and values of the searches.
    """

    def __init__(
        self,
        env: BatchedEnv,
        model: SearchModel | ModelPair,
        search: Search | SearchPair,
        settings: SearchSettings,
        config: SelfPlayConfig,
        *,
        head: int,
        tail: int,
        root_value: str,
        seed: np.random.SeedSequence,
        make_slots: Callable[[Model], Slots] = EveryAction,
        opponents: NoOpponents | None = None,
        revisit_cost: float = 0.0,
        idle_reward: float | None = None,
        check_observation: Callable[[npt.NDArray[Any]], None] | None = None,
        keeps_best_episode: bool = False,
        min_trust: float | None = None,
        max_policy_actions: int | None = None,
        assumes_no_chance: Sequence[str] | None = None,
        graph: GraphConfig | None = None,
        needs_targets: bool = True,
    ) -> None:
        self.env, self.search = env, search
        self._check_observation = check_observation
        self._opponents = opponents or NoOpponents()
        self.model = self._opponents.watch(model)
        self._settings, self._config = settings, config
        self._searcher = MoveSearcher(
            model,
            search,
            settings,
            config,
            root_value=root_value,
            make_slots=make_slots,
            revisit_cost=revisit_cost,
            idle_reward=idle_reward,
            min_trust=min_trust,
        )
        self._idle_reward = idle_reward if revisit_cost else None
        self._outcomes = None if assumes_no_chance is None else OutcomeCheck()
        self._plans_by_guess = "selfplay" in (assumes_no_chance or ())
        self._needs_targets = needs_targets
        self._planned = None
        if config.graph_simulations and isinstance(model, LearnedModel):
            self._planned = PlannedMoves(
                PackedModel(model, idle_reward, graph),
                env.batch_size,
                config.graph_simulations,
                env.spec.max_episode_steps,
                config.familiar_count,
            )
        if isinstance(model, RulesModel) and isinstance(env, SpotCheckedEnv):
            env.spot_check(model.rules)
        env_seed, own_seed = seed.spawn(2)
        self._rng = np.random.default_rng(own_seed)
        self._context = {"head": head, "tail": tail}
        self._max_policy_actions = max_policy_actions
        self.totals = Totals()
        self._tally = Tally()
        self.best_episode = BestEpisode(is_on=keeps_best_episode and not env.spec.is_batched)
        self._begin(int(env_seed.generate_state(1)[0]))

    def _begin(self, seed: int) -> None:
        """Starts a new episode in every game."""
        env, config = self.env, self._config
        spec, actions = env.spec, env.spec.actions
        if actions.is_row:
            assert isinstance(self.search, Search)
            actions = actions.sampled(self.search.num_actions)
        self._recorder = Recorder(
            batch_size=env.batch_size,
            frame_shape=spec.frame_shape,
            frame_dtype=spec.frame_dtype,
            num_actions=spec.num_actions,
            actions=actions,
            info_size=spec.info_size,
            segment_length=config.segment_length,
            max_skipped=Openings.most_moves(config),
            max_policy_actions=self._max_policy_actions,
            **self._context,
        )
        self._stack = FrameStack(spec, env.batch_size)
        self._loops = LoopFinder(env.batch_size)
        self._time_step = env.reset(seed)
        self.best_episode.begin(self._time_step.frame)
        everyone = np.ones(env.batch_size, np.bool_)
        self._stack.reset_rows(everyone, self._time_step.frame)
        self.openings = Openings(env.batch_size, config)
        """Tracks which games are still in their opening and need no search."""
        self._ladder = EpsilonLadder(env.batch_size, config.epsilon, actions)
        self._held = HeldActions(env.batch_size, config.held_action_rate or 0.0, spec)
        self.moves = np.zeros(env.batch_size, np.int64)
        """`[B]` moves played in the current episodes."""
        self._scores = np.zeros(env.batch_size, np.float64)  # for player 0
        self.openings.draw(everyone, self._rng)
        self._opponents.seat(everyone)
        if self._planned is not None:
            self._planned.begin(everyone)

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
        self._opponents.exchange(self.model.version)
        step, observation = self._time_step, self._stack.observation
        is_opening = self.openings.running
        is_searched = ~is_opening & step.playing
        rows = np.flatnonzero(is_searched)
        action = self.env.spec.actions.zeros(len(is_opening))
        policy = np.zeros((len(is_opening), self._recorder.policy_size), np.float32)
        has_policy = np.zeros(len(is_opening), np.bool_)
        root_value = np.zeros(len(is_opening), np.float32)
        behaviour = np.full(len(is_opening), AS_POLICY, np.float32)
        if step.idle is not None:
            action[step.idle] = self.env.spec.actions.first_legal(step.legal[step.idle])
        if is_opening.any():
            action[is_opening] = self.openings.actions(
                step.legal[is_opening], self.moves, self._rng
            )
        if len(rows) > 0:
            if self._check_observation is not None:
                self._check_observation(observation[rows])
            decision = self._plan_or_search(rows, observation, learner_step)
            action[rows], behaviour[rows] = self._explore(rows, decision)
            policy[rows] = decision.policy
            has_policy[rows], root_value[rows] = decision.has_policy, decision.root_value
        is_held = self._held.replace(
            action, step, learner_step, self.totals.rewarded_steps, self._rng
        )
        if is_held.any():  # without a policy target, so that returns can stop before them
            policy[is_held], has_policy[is_held], behaviour[is_held] = 0.0, False, UNKNOWN
        self._recorder.record(
            frame=step.frame,
            legal=step.legal,
            to_play=step.to_play,
            action=action,
            policy=policy,
            has_policy=has_policy,
            behaviour=behaviour,
            root_value=root_value,
            version=self.model.version,
            sampled=is_searched,
        )
        # A simulator spends a step on its idle games too, so they count against the budget.
        self.totals.env_steps += int(np.count_nonzero(is_searched | ~step.playing))
        self.totals.opening_steps += int(np.count_nonzero(is_opening & step.playing))
        after = self.env.step(action)
        self.totals.rewarded_steps += int(np.count_nonzero(after.score))
        if len(rows) > 0:
            ended = after.terminated | after.truncated
            self._searcher.follow(action, goes_on=is_searched & ~ended)
        if self._planned is not None:
            self._planned.advance(observation, action, after)
        self._check_loops(step, action, after)
        self._check_outcomes(observation, action, after)
        return self._advance(step, action, after, observation)

    def _check_outcomes(
        self, observation: npt.NDArray[Any], action: ActionArray, after: TimeStep
    ) -> None:
        """Stops following plans if these moves show chance or hidden state."""
        if self._outcomes is None:
            return
        playing = self._time_step.playing
        self.totals.contradictions += self._outcomes.add(
            observation, action, after, self.moves, playing
        )
        if self.totals.contradictions >= MIN_CONTRADICTIONS:
            self._outcomes = None
            if self._plans_by_guess:
                self._planned = None

    def _check_loops(self, before: TimeStep, action: ActionArray, after: TimeStep) -> None:
        """Turns the cost of loops off if these moves show that waiting can pay."""
        if self._idle_reward is None:
            return
        loops = self._loops.add(before, action, after.reward, after)
        if loops.why_waiting_pays(self._idle_reward):
            self._idle_reward = None
            self._planned = None  # a plan never waits
            self._searcher.allow_loops()
            self.totals.useful_loops += 1

    def _plan_or_search(
        self, rows: npt.NDArray[np.intp], observation: npt.NDArray[Any], learner_step: int
    ) -> Decision:
        """Follows the games' plans. Searches a tree where there is none, or targets are needed."""
        if self._planned is None or learner_step == 0:
            return self._decide(rows, observation, learner_step)
        planned, spent = self._planned.actions(rows, observation, self.legal)
        self.totals.simulations += spent

        has_plan = planned != NO_PLAN
        decision = Decision.without_search(planned, self.env.spec.num_actions)
        if (is_searched := ~has_plan | self._needs_targets).any():
            searched = self._decide(rows[is_searched], observation, learner_step)
            for whole, part in zip(decision, searched, strict=True):
                whole[is_searched] = part
        decision.action[has_plan] = planned[has_plan]
        return decision

    def _decide(
        self, rows: npt.NDArray[np.intp], observation: npt.NDArray[Any], learner_step: int
    ) -> Decision:
        """Searches the games at the indices `rows`, each with the model of the player to move."""
        legal = self._time_step.legal
        num_simulations = simulations_at(self._config, learner_step, self._settings.num_simulations)

        def search(searcher: MoveSearcher, part: npt.NDArray[np.intp]) -> Decision:
            temperature = self._temperature(learner_step, part)
            decision = searcher.decide(
                part, observation, legal, self._states, temperature, self._rng, num_simulations
            )
            self._tally.note_searches(decision)
            self._tally.note_calls(*searcher.network_calls)
            self.totals.simulations += searcher.num_simulations_made
            return decision

        return self._opponents.decide(
            rows,
            self._time_step.to_play,
            self._searcher,
            search,
            lambda part: self.model.values(observation[part]),
        )

    def _explore(
        self, rows: npt.NDArray[np.intp], decision: Decision
    ) -> tuple[ActionArray, npt.NDArray[np.floating] | float]:
        """Replaces some actions `[n]` with random ones; also returns `Segment.behaviour`."""
        legal = self._time_step.legal[rows]
        chances = self._ladder.mix(rows, decision.policy, legal)
        chosen = self._ladder.replace(rows, decision.action, legal, self._rng)
        if chances is decision.policy:
            return chosen, AS_POLICY
        made = chances[np.arange(len(rows)), chosen]
        return chosen, np.where(decision.has_policy, made, UNKNOWN)

    def _states(self, rows: npt.NDArray[np.integer]) -> list[State] | None:
        """Returns the simulator states of the games `rows`, if the model uses the rules."""
        return (
            states_of(self.env, rows.tolist())
            if isinstance(self._searcher.model, RulesModel)
            else None
        )

    def report(self) -> dict[str, float]:
        """Returns the totals, and the means since the last report, by metric name."""
        totals = {
            "selfplay/games": self.totals.games,
            "selfplay/env_steps": self.totals.env_steps,
            "selfplay/opening_steps": self.totals.opening_steps,
        }
        return totals | self._tally.report(self.env.spec.num_players) | self._opponents.report()

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any]]:
        """Returns the arrays and JSON from which `restore` continues exactly."""
        trees, tree_kind = self._searcher.state()
        arrays = self._recorder.state() | trees
        arrays |= {
            "observation": self._stack.state(),
            "moves": self.moves.copy(),
            "scores": self._scores.copy(),
        }
        seats, _ = self._opponents.state()
        arrays |= self.openings.state() | self._held.state() | seats
        if self._idle_reward is not None:
            arrays |= self._loops.state()
        if self._outcomes is not None:
            arrays |= self._outcomes.state()
        if self._planned is not None:
            arrays |= self._planned.state()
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
        _, league = self._opponents.state()
        return meta | league

    def restore(self, arrays: dict[str, npt.NDArray[Any]], meta: dict[str, Any]) -> str | None:
        """Restores the result of `state`.

        Returns:
            None, or the reason why the unfinished episodes had to be replaced by new ones.
        """
        self._rng.bit_generator.state = meta["rng"]
        self.totals = Totals(**meta["totals"])
        self._tally.restore(meta["sums"])
        self._opponents.restore(meta)
        self.best_episode.restore(meta.get("best_episode"))
        try:
            self._restore_episodes(arrays, meta)
        except Exception as error:  # the user's environment may have changed in any way
            self._begin(int(self._rng.integers(2**32)))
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
        left, most = arrays["opening_left"], Openings.most_moves(self._config)
        longest = int((arrays["moves"] + left)[left > 0].max(initial=0))
        if longest > most:
            raise ValueError(
                f"an opening of {longest} moves had begun, and at most {most} are allowed now"
            )
        self._time_step = self.env.restore(meta["env"])
        self._recorder.restore(arrays)
        self._stack.restore(arrays["observation"])
        self.openings.restore(arrays)
        self._held.restore(arrays)
        self._loops.restore(arrays)
        if self._outcomes is not None:
            self._outcomes.restore(arrays)
        if self._planned is not None:
            self._planned.restore(arrays)
        self.moves[:] = arrays["moves"]
        self._scores[:] = arrays["scores"]
        self._opponents.restore_games(arrays, meta)
        self._searcher.restore(arrays, meta.get("trees"), self._stack.observation, self._states)

    def _advance(
        self,
        before: TimeStep,
        action: ActionArray,
        after: TimeStep,
        observation: npt.NDArray[Any],
    ) -> list[Segment]:
        """Records the results of the moves and advances to the next positions."""
        ended = after.terminated | after.truncated
        next_to_play, final_value = after.to_play, None
        if after.truncated.any():
            final_value, next_to_play = self._value_after_truncation(after, observation)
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
        self.openings.advance(action, self.moves, ended)
        self._held.release(before, after)
        self.best_episode.add(action, before.playing)
        self.moves += 1
        self._scores += np.where(before.to_play == 0, after.score, -after.score)
        self._stack.push(after.frame)
        if ended.any():
            self._note_episodes(ended & before.playing)
            self._tally.note_truncations(self._scores[after.truncated & before.playing])
            self.best_episode.end(ended, self._scores, after.frame)
            self._stack.reset_rows(ended, after.frame)
            self.moves[ended] = 0
            self._scores[ended] = 0.0
            self.openings.draw(ended, self._rng)
            self._opponents.seat(ended)
        self.totals.stalled_steps += has_stalled(self.env.spec, self.moves, self.totals)
        self._time_step = after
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

    def _temperature(
        self, learner_step: int, rows: npt.NDArray[np.integer]
    ) -> npt.NDArray[np.float64]:
        config = self._config
        if self._settings.kind == "gumbel":
            # Gumbel's choice is already a sample of the improved policy (Danihelka et al., section
            # 3).
            return np.zeros(len(rows))
        stage = bisect_right(config.temperature_steps, learner_step)
        temperature = np.full(len(rows), config.temperatures[stage])
        if config.temperature_drop_move is not None:
            temperature[self.moves[rows] >= config.temperature_drop_move] = 0.0
        return temperature

    def _note_episodes(self, ended: npt.NDArray[np.bool_]) -> None:
        self.totals.games += int(ended.sum())
        self._tally.note_games(self.moves[ended], self._scores[ended])
        self._opponents.note_games(ended, self._scores)


def simulations_at(config: SelfPlayConfig, learner_step: int, num_simulations: int) -> int:
    """Returns the simulations of a full self-play search at a learner step.

    Args:
        num_simulations: The number after the last stage of `selfplay.progressive_simulations`.
    """
    stages = (*config.progressive_simulations, num_simulations)
    return stages[bisect_right(config.progressive_steps, learner_step)]
