"""Trains and plays Pgx's Gumbel AlphaZero example from a checkout, for bench_suite.py.

Self-play, the targets, the network and the update are the example's own functions. This module
adds a time limit and random openings, and leaves out the logging and the download of a baseline.
"""

import importlib.util
import os
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any
from unittest.mock import patch

import jax
import mctx
import numpy as np
import pgx

from muzero.envs.game import GameState

NUM_OPENINGS = 8192
SEARCH_BATCH_SIZE = 128
"""JAX compiles a search for each batch size, so positions are padded to this one."""
NO_MOVE = -1


def use_one_core() -> None:
    """Restricts this process to one core, since XLA starts a thread for each that it may use."""
    if sys.platform == "linux":
        import psutil

        os.sched_setaffinity(0, {psutil.Process().cpu_num()})


def load_example(script: Path, settings: Mapping[str, Any]) -> Any:
    """Imports the example's `train.py`, which reads its settings from the command line."""
    spec = importlib.util.spec_from_file_location("pgx_example", script)
    assert spec is not None and spec.loader is not None
    example = importlib.util.module_from_spec(spec)
    with (
        patch.object(sys, "argv", [str(script), *(f"{k}={v}" for k, v in settings.items())]),
        patch.object(sys, "path", [str(script.parent), *sys.path]),
        patch.object(pgx, "make_baseline_model", lambda _: None),
        ExitStack() as stack,
    ):
        # `patch.dict` would also remove every library that the example imports.
        if "wandb" not in sys.modules:
            sys.modules["wandb"] = ModuleType("wandb")
            stack.callback(sys.modules.pop, "wandb")
        spec.loader.exec_module(example)
    return example


class PgxAgent:
    """The example's learner, and a player of the same game in OpenSpiel.

    Args:
        settings: Those of the example, and `max_opening_moves`: self-play starts after a uniformly
            random number of random moves, up to that many.
    """

    num_frames = 1

    def __init__(self, script: Path, settings: Mapping[str, Any], num_simulations: int) -> None:
        own = dict(settings)
        max_opening_moves = int(own.pop("max_opening_moves", 0))
        self._example = load_example(script, own)
        self._env = self._example.env
        self._rng = np.random.default_rng(self._example.config.seed)
        self._step = jax.jit(jax.vmap(self._step_unless_padded))
        self._search = jax.jit(partial(self._search_batch, num_simulations))

        openings = self._openings(max_opening_moves)
        self._example.env = SimpleNamespace(
            init=lambda key: _take(openings, jax.random.randint(key, (), 0, NUM_OPENINGS)),
            step=self._env.step,
            num_actions=self._env.num_actions,
        )
        model = self._example.forward.init(self._key(), openings.observation[:2])
        # The example's functions are mapped over devices, of which there is one.
        self._model = jax.tree.map(lambda x: x[None], model)
        self._optimizer = jax.tree.map(lambda x: x[None], self._example.optimizer.init(model[0]))

    def compile(self) -> None:
        """Runs two iterations and discards them, so that no compilation counts as training."""
        before = self._model, self._optimizer
        for _ in range(2):  # the second gets arrays that the example has placed on its devices
            self._iterate()
        self._model, self._optimizer = before

    def train(self, is_done: Callable[[int], bool]) -> int:
        """Trains until `is_done(moves so far)`, and returns that number."""
        num_moves = 0
        while not is_done(num_moves):
            num_moves += self._iterate()
        return num_moves

    def select(self, states: Sequence[GameState], seeds: Sequence[int]) -> list[int]:
        """Returns the best move of a search without noise in each state."""
        return self.search([state.history() for state in states])[0].tolist()

    def search(self, games: Sequence[Sequence[int]]) -> tuple[Any, Any]:
        """Returns the best moves and the values of the positions after these moves."""
        found = []
        for first in range(0, len(games), SEARCH_BATCH_SIZE):
            batch = games[first : first + SEARCH_BATCH_SIZE]
            answers = self._search(_take(self._model, 0), self._positions(batch))
            found.append([np.asarray(each)[: len(batch)] for each in answers])
        moves, values = map(np.concatenate, zip(*found, strict=True))
        return moves, values

    def _iterate(self) -> int:
        """Plays a batch of games and trains on each position once, as the example does."""
        played = self._example.selfplay(self._model, self._key()[None])
        samples = jax.device_get(self._example.compute_loss_input(played))
        samples = jax.tree.map(lambda x: x.reshape(-1, *x.shape[3:]), samples)

        order = self._rng.permutation(len(samples.obs))
        size = self._example.config.training_batch_size
        for batch in order[: len(order) // size * size].reshape(-1, 1, size):
            updated = self._example.train(self._model, self._optimizer, _take(samples, batch))
            self._model, self._optimizer = jax.block_until_ready(updated[:2])
        return len(order)

    def _search_batch(self, num_simulations: int, model: Any, state: Any) -> tuple[Any, Any]:
        (logits, value), _ = self._example.forward.apply(*model, state.observation, is_eval=True)
        result = mctx.gumbel_muzero_policy(
            model,
            jax.random.PRNGKey(0),
            mctx.RootFnOutput(prior_logits=logits, value=value, embedding=state),
            self._example.recurrent_fn,
            num_simulations,
            invalid_actions=~state.legal_action_mask,
            gumbel_scale=0.0,
        )
        return result.action, result.search_tree.summary().value

    def _openings(self, max_moves: int) -> Any:
        state = self._initial_states(NUM_OPENINGS)
        lengths = self._rng.integers(max_moves + 1, size=NUM_OPENINGS)
        for ply in range(max_moves):
            legal = np.asarray(state.legal_action_mask)
            moves = (self._rng.random(legal.shape) * legal).argmax(1)
            is_skipped = (ply >= lengths) | np.asarray(self._step(state, moves).terminated)
            state = self._step(state, np.where(is_skipped, NO_MOVE, moves))
        return state

    def _positions(self, games: Sequence[Sequence[int]]) -> Any:
        moves = np.full((SEARCH_BATCH_SIZE, max(map(len, games))), NO_MOVE)
        for row, game in zip(moves, games, strict=False):
            row[: len(game)] = game
        state = self._initial_states(SEARCH_BATCH_SIZE)
        for column in moves.T:
            state = self._step(state, column)
        # Pgx ends a game at an illegal move.
        if state.terminated.any():
            raise ValueError(f"Pgx's {self._env.id} has other rules or moves than this game")
        return state

    def _step_unless_padded(self, state: Any, move: Any) -> Any:
        return jax.lax.cond(move == NO_MOVE, lambda: state, lambda: self._env.step(state, move))

    def _initial_states(self, count: int) -> Any:
        return jax.vmap(self._env.init)(jax.random.split(self._key(), count))

    def _key(self) -> Any:
        return jax.random.PRNGKey(self._rng.integers(2**31))


def _take(tree: Any, index: Any) -> Any:
    return jax.tree.map(lambda x: x[index], tree)
