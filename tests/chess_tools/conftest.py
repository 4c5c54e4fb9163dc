"""A barely trained chess agent, which has learned from a recorded game."""

from compression import zstd

import pytest

import muzero
from tests.data.records import QUIET


@pytest.fixture(scope="session")
def chess_run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("chess")
    games = folder / "games.pgn.zst"
    games.write_bytes(zstd.compress(b'[Result "0-1"]\n\n1. f3 e5 2. g4 Qh4# 0-1\n'))
    settings = (
        "env=open_spiel env.game=chess search.dynamics=rules data.offline=true evaluation.games=0 "
        "learner.num_steps=2 learner.batch_size=4 network.num_channels=8 network.num_blocks=1"
    )
    return muzero.train(
        *settings.split(), *QUIET, f"data.paths={games}", f"run_dir={folder}/run"
    ).folder
