"""Self-play with central inference produces the same games and targets as with a local model."""

import itertools
import multiprocessing
from typing import Any

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.inference import InferenceServer, RemoteModel, RingTransport, ServerLost
from muzero.runtime.assembly.components import Builder
from tests.inference.served import LONG, client_of, serving

SMALL = ("debug=smoke", "search.num_simulations=8", "selfplay.num_games=5")
CASES = {
    "gumbel": ("experiment=tictactoe",),
    "puct": ("experiment=tictactoe", "search=puct"),
    "convolutions": ("experiment=tictactoe", "network=resnet_small"),
    "truncation": ("experiment=cartpole", "env.max_episode_steps=5"),
    "kept trees": ("experiment=tictactoe", "search=puct", "selfplay.reuse_subtree=true"),
}


def config_of(*overrides: str) -> Config:
    return compose([overrides[0], *SMALL, *overrides[1:]])


def make_server(config: Config) -> InferenceServer:
    return InferenceServer(
        Builder.of(config).network(),
        max_clients=2,
        rows_per_client=config.selfplay.num_games,
        num_nodes=config.search.num_simulations + 1,
        discount=config.targets.discount,
    )


def assert_same(mine: list, expected: list) -> None:
    assert len(mine) == len(expected)
    for a, b in zip(mine, expected, strict=True):
        for name in ("action", "policy", "root_value", "reward", "version"):
            np.testing.assert_array_equal(getattr(a, name), getattr(b, name), err_msg=name)


@pytest.mark.parametrize("case", CASES.values(), ids=CASES.keys())
def test_remote_self_play_matches_local_bit_for_bit(case):
    config = config_of(*case)
    builder = Builder.of(config)
    own = builder.selfplay()
    num_segments = 0
    with serving(make_server(config)) as server, client_of(server) as model:
        remote = builder.selfplay(model=model)
        for move in range(20):
            if move == 10:
                state = {
                    name: 1.1 * value for name, value in builder.network().state_dict().items()
                }
                server.load(state, 7)
                own.model.load(state, 7)
                # Loading is asynchronous, but the next request uses the new weights.
                with client_of(server) as other:
                    assert other.version == 7
            expected = own.play(0)
            assert_same(remote.play(0), expected)
            num_segments += len(expected)
        assert num_segments > 0
        arrays, meta = remote.state()
        for (name, array), other in zip(arrays.items(), own.state()[0].values(), strict=True):
            np.testing.assert_array_equal(array, other, err_msg=name)
        again = builder.selfplay(model=model)
        again.restore(arrays, meta)
        for _ in range(6):
            assert_same(again.play(0), own.play(0))


def run_server(connection: Any) -> None:
    server = make_server(config_of("experiment=tictactoe"))
    connection.send(server.ticket())
    server.serve()


@pytest.mark.medium
def test_self_play_resumes_on_a_new_server_after_a_kill():
    config = config_of("experiment=tictactoe")
    builder = Builder.of(config)
    context = multiprocessing.get_context("spawn")
    mine, theirs = context.Pipe()
    process = context.Process(target=run_server, args=(theirs,), daemon=True)
    process.start()
    theirs.close()
    try:
        assert mine.poll(LONG)
        model = RemoteModel(RingTransport(mine.recv(), timeout_seconds=LONG))
        selfplay = builder.selfplay(model=model)
        own = builder.selfplay()
        assert_same(selfplay.play(0), own.play(0))
        ask, count = model.recurrent, itertools.count()

        def recurrent(selection):
            if next(count) == 3:
                process.kill()
                process.join(LONG)
            return ask(selection)

        model.recurrent = recurrent
        arrays, meta = selfplay.state()
        with pytest.raises(ServerLost):
            selfplay.play(0)
        assert next(count) == 4  # the search stopped at the failed call
        with serving(make_server(config)) as server, client_of(server) as other:
            again = builder.selfplay(model=other)
            again.restore(arrays, meta)
            for _ in range(8):
                assert_same(again.play(0), own.play(0))
    finally:
        process.kill()
        process.join(LONG)
        process.close()
        mine.close()
