"""Helpers that write recorded data and read them back."""

import warnings
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.data.board_game import BoardGame
from muzero.data.dataset import Dataset
from muzero.envs.registry import describe_env, make_spec
from muzero.replay.episode import Segment
from muzero.replay.segments import check_segment
from muzero.runtime.assembly.samples import with_samples

QUIET = ("runtime.overlap=false", "logger.progress=none", "logger.tensorboard=false")


@cache
def board_game(name: str, *settings: str) -> BoardGame:
    config = compose(["env=open_spiel", f"env.game={name}", *settings])
    return BoardGame(config.env, make_spec(config.env), 1.0)


def random_history(game: BoardGame, seed: int, max_length: int = 10_000) -> list[int]:
    rng, state = np.random.default_rng(seed), game.game.new_initial_state()
    while not state.is_terminal() and len(state.history()) < max_length:
        state.apply_action(rng.choice(state.legal_actions()))
    return state.history()


def configure(path: Path, *settings: str) -> Config:
    config = compose([*settings, f"data.paths={path}"])
    return replace(config, env=describe_env(config.env))


def read(config: Config) -> list[Segment]:
    """Returns the episodes, after the replay buffer's own checks."""
    spec = with_samples(make_spec(config.env), config.search)
    episodes = [episode.segment for episode in Dataset(config, spec).episodes()]
    for episode in episodes:
        check_segment(episode, spec, head=spec.num_stacked_frames - 1, tail=1)
    return episodes


def collect(
    env: Any, seeds: list[int], policy: Callable[[int], Any] | None = None, **options: Any
) -> Path:
    """Records one episode per seed with Minari's collector; `policy` takes the step number."""
    minari = pytest.importorskip("minari")
    pytest.importorskip("jax")  # the collector needs it
    collector = minari.DataCollector(env, **options)
    collector.action_space.seed(0)
    for seed in seeds:
        collector.reset(seed=seed)
        step, is_over = 0, False
        while not is_over:
            action = collector.action_space.sample() if policy is None else policy(step)
            step, is_over = step + 1, any(collector.step(action)[2:4])
    with warnings.catch_warnings(action="ignore"):  # about a missing author and link
        dataset = collector.create_dataset(f"tests/data{len(minari.list_local_datasets())}-v0")
        collector.close()
        del collector
    return Path(dataset.spec.data_path).parent
