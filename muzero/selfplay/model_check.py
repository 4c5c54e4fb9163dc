"""Compares the learned model of a two-player game with the game, on self-play's new positions.

Shapes: `n` positions, `e` moves, `A` actions, `L` latent size, `*O` shape of an observation.
"""

import math
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from mcts.base import BoolArray, FloatArray, Selection
from muzero.envs.base import BatchedEnv, TimeStep
from muzero.envs.states import Draws, GameRules, State, states_of
from muzero.inference.expanders import predicted_legal
from muzero.inference.local import LocalModel
from muzero.inference.lookahead import softmax
from muzero.inference.rules import model_input
from muzero.network.transition import EXACT
from muzero.selfplay.tally import Totals
from muzero.selfplay.turn import Turn

Array = npt.NDArray[Any]

NUM_DRAWS = 8
"""Outcomes of a move in a game with chance, first to choose the best move and again to value it."""
MOST_POSITIONS, MOST_EVALUATIONS = 64, 4_096
"""Small checks spread the measurement evenly over the run."""
EARLY_SIMULATIONS = 1_000_000
"""About a core minute. After these, the work of the checks grows only with the square root of the
search's, because a model changes ever more slowly."""
ENDINGS_CHECKED = 0.25
"""The fraction of steps whose final moves are checked. Few other positions have a winning move."""
PASSED_FACTOR = 4
"""A model that has passed its test is checked on this many times fewer positions. It seldom gets
worse, whereas a search with the rules waits for the next judgement."""


class Results(NamedTuple):
    """The predicted or real results of `e` moves, for the players who made them."""

    reward: FloatArray
    qvalue: FloatArray
    continues: FloatArray
    """`[e]` the probability that the game does."""
    latent: Array | None = None
    """`[e, L]`. This and the following have no meaning where the game has really ended."""
    policy: FloatArray | None = None
    """`[e, A]`."""
    legal: BoolArray | None = None
    """`[e, A]`."""


class ModelCheck:
    """Adds the errors of the model to `Totals`. It changes nothing else in a run.

    With copies of the game, it tries every legal move of some positions. Without them, it has
    only the moves that were played.

    Args:
        model: Shares the weights of self-play, and has two nodes in each tree.
        rules: None if the game must not be copied.
        fraction: Its network evaluations for each of the search's early simulations.
        needs_legal: Whether the agent's search takes the best of all moves that seem legal. No
            prior then protects it from an illegal move, and those often look best.
        has_passed: Whether the run has switched to this model; see `PASSED_FACTOR`.
    """

    def __init__(
        self,
        env: BatchedEnv,
        model: LocalModel,
        rules: GameRules | None,
        *,
        has_chance: bool,
        fraction: float,
        needs_legal: bool = False,
        has_passed: bool = False,
    ) -> None:
        self._env = env
        self._model = model
        self._rules = rules
        self._has_chance = has_chance
        self._fraction = fraction
        self._needs_legal = needs_legal
        self._thinning = PASSED_FACTOR if has_passed else 1

    def before_step(self, turn: Turn) -> None:
        """Tries all legal moves of some of the positions, if a check is due."""
        if self._rules is None or not self._is_due(turn.totals):
            return
        totals, rng = turn.totals, _generator(turn.totals)
        rows = rng.permutation(np.flatnonzero(turn.is_sampled))[:MOST_POSITIONS]
        if len(rows) == 0:
            return
        num_samples, num_draws = (2, NUM_DRAWS) if self._has_chance else (1, 1)
        work = (1 + num_samples * num_draws) * turn.step.legal[rows].sum(axis=1).cumsum()
        rows = rows[: np.searchsorted(work, MOST_EVALUATIONS) + 1]
        # A smaller fraction would suspend the checks until the search had paid for earlier ones.
        totals.check_work += int(work[len(rows) - 1])
        rows = rows[:: self._thinning]
        totals.checked_positions += len(rows)

        observation, legal = turn.observation[rows], turn.step.legal[rows]
        position, action = np.nonzero(legal)
        predicted = self._predict(observation, legal, position, action)
        states = states_of(self._env, rows.tolist())
        assert states is not None
        samples = [
            self._play(states, observation[position], legal, [Draws(num_draws, x) for x in keys])
            for keys in rng.integers(2**31, size=(num_samples, len(rows))).tolist()
        ]
        self._compare(totals, predicted, samples)
        _compare_choices(totals, position, predicted, samples)

    def after_step(self, turn: Turn, after: TimeStep) -> None:
        """Checks the moves that were played: those that ended a game, or without copies all."""
        totals = turn.totals
        is_sample = self._rules is None and self._is_due(totals)
        is_checked = turn.is_sampled & ~after.truncated
        if not is_sample:
            is_checked &= after.terminated & (not self._has_chance)
            fraction = ENDINGS_CHECKED / self._thinning
            if not is_checked.any() or _generator(totals).random() >= fraction:
                return
        rows = np.flatnonzero(is_checked)
        if len(rows) == 0:
            return

        before = turn.observation[rows]
        position = np.arange(len(rows))
        predicted = self._predict(before, turn.step.legal[rows], position, turn.action[rows])
        sign = np.where(after.to_play == turn.step.to_play, 1, -1) * ~after.terminated
        goes_on = rows[sign[rows] != 0]
        real = self._evaluate(
            before, after.reward[rows], sign[rows], after.frame[goes_on], after.legal[goes_on]
        )
        if is_sample:
            totals.checked_positions += len(rows)
            totals.check_work += 4 * len(rows)
            value = self._encode(before, turn.step.legal[rows])[2]
            totals.value_noise += float(np.square(real.qvalue - value).sum())
            totals.wrong_values += float(np.square(real.qvalue - predicted.qvalue).sum())
        if not self._has_chance:  # one outcome is not the mean that the model predicts
            self._compare(totals, predicted, [real])

    def _is_due(self, totals: Totals) -> bool:
        paying = min(totals.simulations, math.sqrt(totals.simulations * EARLY_SIMULATIONS))
        return totals.check_work < self._fraction * paying

    def _predict(
        self, observation: Array, legal: BoolArray, position: Array, action: Array
    ) -> Results:
        """Returns the model's results of the actions `[e]` in the positions with these indices."""
        model = self._model
        roots = self._encode(observation, legal)[0]
        parts = []
        for edges in _batches(len(action), model.batch_size):
            trees = np.arange(len(edges), dtype=np.int32)
            root = np.zeros_like(trees)
            model.write_nodes(trees, root, roots[position[edges]])
            output = model.recurrent(
                Selection(trees, root, action[edges].astype(np.int32), root + 1)
            )
            parts.append(
                Results(
                    output.reward.copy(),
                    output.reward + output.discount * output.value,
                    np.abs(output.discount) / model.discount,
                    model.read_nodes(trees, root + 1),
                    softmax(output.prior_logits),
                    predicted_legal(output.prior_logits),
                )
            )
        return Results(*map(np.concatenate, zip(*parts, strict=True)))

    def _play(
        self, states: list[State], before: Array, legal: BoolArray, draws: list[Draws]
    ) -> Results:
        """Returns the results of all `legal` moves `[n, A]` in copies; with chance, their means."""
        rules = self._rules
        assert rules is not None
        actions = [np.flatnonzero(mask).tolist() for mask in legal]
        moves, move, weight, _ = rules.successors(states, actions, draws)
        assert moves.frames is not None
        reached = [state for state in moves.states if state is not None]
        masks = rules.legal(reached) if reached else legal[:0]
        real = self._evaluate(before[move], moves.reward, moves.turn, moves.frames, masks)
        if not self._has_chance:
            return real
        parts = real.reward, real.qvalue, real.continues
        means: list[Array] = [np.bincount(move, weight * part) for part in parts]
        return Results(*means)

    def _evaluate(
        self, before: Array, reward: FloatArray, sign: Array, frames: Array, legal: BoolArray
    ) -> Results:
        """Returns the network's view of what really followed the observations `[e, *O]`.

        Args:
            sign: `[e]` as `Moves.turn`.
            frames, legal: Of the moves after which the game continues.
        """
        model = self._model
        goes_on = sign != 0
        latent = np.zeros((len(sign), model.slab[0].numel()), np.float32)
        policy = np.zeros((len(sign), model.spec.num_actions), np.float32)
        value = np.zeros(len(sign), np.float32)
        masks = np.zeros(policy.shape, np.bool_)
        masks[goes_on] = legal
        if goes_on.any():
            observation = np.concatenate([before[goes_on, frames.shape[1] :], frames], axis=1)
            latent[goes_on], logits, value[goes_on] = self._encode(observation, legal)
            policy[goes_on] = softmax(np.where(legal, logits, -np.inf))
        discount = sign * np.float32(model.discount)
        return Results(reward, reward + discount * value, np.abs(sign), latent, policy, masks)

    def _encode(self, observation: Array, legal: BoolArray) -> tuple[Array, ...]:
        """Returns the latents, policy logits and values of real positions."""
        model = self._model
        parts = []
        for rows in _batches(len(observation), model.batch_size):
            root = model.roots(model_input(model, observation[rows], legal[rows]))
            trees = np.arange(len(rows))
            latent = model.read_nodes(trees, np.zeros_like(trees))
            parts.append((latent, root.prior_logits, root.value))
        return tuple(map(np.concatenate, zip(*parts, strict=True)))

    def _compare(self, totals: Totals, predicted: Results, samples: list[Results]) -> None:
        """Counts the errors of single moves."""
        reward = np.mean([each.reward for each in samples], axis=0)
        qvalue = np.mean([each.qvalue for each in samples], axis=0)

        # The search compares Q-values, in which a value can make up for a missing reward.
        error = np.minimum(np.abs(predicted.reward - reward), np.abs(predicted.qvalue - qvalue))
        totals.checked_rewards += float(np.abs(reward).sum())
        totals.wrong_rewards += float(error.sum())
        wins = np.all([(each.continues == 0.0) & (each.reward > 0.0) for each in samples], axis=0)
        totals.checked_wins += int(wins.sum())
        totals.missed_wins += int((wins & (predicted.qvalue < reward / 2)).sum())
        if self._has_chance:  # it predicts no next state
            return

        (real,) = samples
        assert predicted.policy is not None and real.policy is not None
        assert predicted.latent is not None and real.latent is not None
        goes_on = real.continues != 0.0
        is_wrong = (np.abs(predicted.latent - real.latent) >= EXACT).any(axis=1)
        distance = np.abs(predicted.policy - real.policy).sum(axis=1) / 2
        totals.checked_states += int(goes_on.sum())
        totals.wrong_states += int(is_wrong[goes_on].sum())
        totals.misplaced_policy += float(distance[goes_on].sum())
        if self._needs_legal:
            totals.checked_masks += int(goes_on.sum())
            totals.wrong_masks += int(np.any(predicted.legal != real.legal, axis=1)[goes_on].sum())


def _compare_choices(
    totals: Totals, position: Array, predicted: Results, samples: list[Results]
) -> None:
    """Counts the value that is lost by choosing moves with the model instead of the rules."""
    # The best of noisy values is too high, so another sample values the move.
    choosing, valuing = samples[0].qvalue, samples[-1].qvalue
    for moves in np.split(np.arange(len(position)), np.flatnonzero(np.diff(position)) + 1):
        values = valuing[moves]
        best = values[choosing[moves].argmax()]
        totals.choice_gain += float(best - values.mean())
        totals.choice_loss += float(best - values[predicted.qvalue[moves].argmax()])


def _generator(totals: Totals) -> np.random.Generator:
    """Returns a generator for this step, so that there is no state to save."""
    return np.random.default_rng([totals.env_steps, totals.simulations])


def _batches(count: int, size: int) -> Iterator[npt.NDArray[np.intp]]:
    return (np.arange(start, min(start + size, count)) for start in range(0, count, size))
