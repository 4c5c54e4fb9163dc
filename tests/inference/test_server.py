"""Central inference gives the same outputs as a local model, regardless of other clients."""

import threading

import numpy as np
import pytest

from mcts.base import RootOutput
from muzero.inference import (
    BatchingRule,
    CallRequest,
)
from muzero.inference.central.messages import Kind, arrays_in
from tests.inference.served import (
    BOARD,
    LONG,
    MLP,
    MODULES,
    NODES,
    RESNET,
    ROWS,
    calling,
    client_of,
    local_of,
    network_of,
    selection,
    server_of,
    serving,
    wait_until,
)
from tests.inference.test_local import DISCOUNT, FLAT, assert_alike, observations


@pytest.mark.parametrize("way", ["ring", "call", "pickled call"])
@pytest.mark.parametrize(("config", "spec"), [(MLP, FLAT), (RESNET, BOARD), (MODULES, BOARD)])
def test_remote_model_matches_local_model_bit_for_bit(config, spec, way):
    network = network_of(config, spec)
    local = local_of(network, version=3)
    with serving(server_of(network, version=3)) as server:
        pickled = way == "pickled call"
        remote = client_of(server) if way == "ring" else calling(server, "a", pickled)
        assert (remote.spec, remote.version, remote.discount) == (spec, 3, DISCOUNT)
        assert (remote.batch_size, remote.num_nodes) == (ROWS, NODES)
        rng = np.random.default_rng(1)
        for count in (ROWS, 4):
            observation = observations(spec, count, seed=count)
            assert_alike(remote.roots(observation), local.roots(observation))
            for node in range(1, NODES):
                rows = np.sort(rng.permutation(count)[: rng.integers(1, count + 1)])
                asked = selection(rng, spec.num_actions, rows, node)
                assert_alike(remote.recurrent(asked), local.recurrent(asked))
        observation = observations(spec, 2 * ROWS + 1)
        assert_alike(remote.predict(observation), local.predict(observation))
        assert np.array_equal(remote.values(observation), local.values(observation))
        kept = np.array([3, 0, 1, 5], np.int32)
        source = np.array([[2, 3, 4, -1, -1], [-1] * 5, [4, -1, -1, -1, -1], [0, 1, 2, 3, 4]])
        for model in (remote, local):
            model.move_nodes(source.astype(np.int32), kept)
        latents = local.latents(kept)
        assert remote.latent_format == local.latent_format
        assert np.array_equal(remote.latents(kept), latents)
        for model in (remote, local):
            model.roots(observations(spec, ROWS, seed=9))
            model.restore_latents(kept, latents[::-1].copy())
        assert np.array_equal(remote.latents(kept), latents[::-1])
        asked = selection(rng, spec.num_actions, np.array([0, 2, 3]), 1)
        assert_alike(remote.recurrent(asked), local.recurrent(asked))
        remote.close()


def test_large_latent_transfers_are_chunked(monkeypatch):
    monkeypatch.setattr("muzero.inference.central.messages._LATENT_BYTES", 3 * 20 * 4)
    with serving(server_of(network_of())) as server:
        remote = client_of(server)
        kept = np.full(ROWS, NODES, np.int32)
        latents = np.random.default_rng(0).random((ROWS * NODES, 20), np.float32)
        remote.restore_latents(kept, latents)
        assert np.array_equal(remote.latents(kept), latents)
        remote.close()


def test_clients_never_influence_each_other():
    """Three clients on both transports send interleaved requests and each matches a local model."""
    network, rng = network_of(RESNET, BOARD), np.random.default_rng(0)
    with serving(server_of(network)) as server:
        remotes = [client_of(server), client_of(server), calling(server, "c")]
        locals_ = [local_of(network) for _ in remotes]
        num_roots = [0, 0, 0]
        for step in range(300):
            i = int(rng.integers(3))
            remote, local = remotes[i], locals_[i]
            what = rng.random()
            if num_roots[i] == 0 or what < 0.1:
                num_roots[i] = int(rng.integers(1, ROWS + 1))
                observation = observations(BOARD, num_roots[i], seed=step)
                assert_alike(remote.roots(observation), local.roots(observation))
            elif what < 0.2:
                kept = rng.integers(0, NODES + 1, num_roots[i]).astype(np.int32)
                source = np.sort(rng.integers(0, NODES, (num_roots[i], NODES)), axis=1)
                for model in (remote, local):
                    model.move_nodes(source.astype(np.int32), kept)
            else:
                count = rng.integers(1, num_roots[i] + 1)
                rows = np.sort(rng.permutation(num_roots[i])[:count])
                asked = selection(rng, 12, rows, int(rng.integers(1, NODES)))
                assert_alike(remote.recurrent(asked), local.recurrent(asked))
        for remote in remotes:
            remote.close()


def test_two_clients_in_two_threads_of_one_process():
    network = network_of()
    failures: list[BaseException] = []

    def search(seed: int) -> None:
        try:
            rng, local, remote = np.random.default_rng(seed), local_of(network), client_of(server)
            for turn in range(30):
                observation = observations(FLAT, ROWS, seed=100 * seed + turn)
                assert_alike(remote.roots(observation), local.roots(observation))
                for node in range(1, NODES):
                    asked = selection(rng, 3, np.arange(ROWS), node)
                    assert_alike(remote.recurrent(asked), local.recurrent(asked))
            remote.close()
        except BaseException as failure:
            failures.append(failure)

    with serving(server_of(network)) as server:
        threads = [threading.Thread(target=search, args=(seed,)) for seed in range(2)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join(LONG)
        assert not failures
        # Each turn has one root call and four steps.
        wait_until(lambda: server._statistics._rows == 2 * 30 * NODES * ROWS)


def test_pending_requests_are_served_in_one_batch(monkeypatch):
    network = network_of()
    server = server_of(network, rule=BatchingRule(max_rows=40))
    sizes: list[int] = []
    roots = server._model.roots
    monkeypatch.setattr(server._model, "roots", lambda *a: [sizes.append(len(a[0])), roots(*a)][1])
    outputs: dict[int, RootOutput] = {}

    def ask(i: int) -> None:
        server.attach(str(i))
        request = CallRequest(Kind.ROOTS, [observations(FLAT, i + 2, seed=i)])
        outputs[i] = RootOutput(*server.answer(str(i), request, timeout_seconds=LONG).arrays)

    threads = [threading.Thread(target=ask, args=(i,)) for i in range(3)]
    for thread in threads:
        thread.start()
    wait_until(lambda: len(server._events) == 3)
    with serving(server):
        for thread in threads:
            thread.join(LONG)
        wait_until(lambda: server._statistics._batches == 1)
        report = server.report()
    assert sizes == [2 + 3 + 4]
    local = local_of(network)
    for i in range(3):
        assert_alike(outputs[i], local.roots(observations(FLAT, i + 2, seed=i)))
    assert report["inference/occupancy"] == pytest.approx(9 / 40)
    assert report["inference/clients"] == 3.0
    assert report["inference/timeout_fraction"] == 0.0
    assert 0.0 < report["inference/latency_p50_seconds"] <= report["inference/latency_p99_seconds"]
    assert report["inference/rows_per_second"] > 0.0
    assert server.report().keys() == {"inference/rows_per_second", "inference/clients"}


def test_weights_and_version_are_loaded_between_batches():
    old, new = network_of(), network_of(seed=5)
    with serving(server_of(old, version=1)) as server:
        remote = client_of(server)
        observation = observations(FLAT, ROWS)
        assert_alike(remote.roots(observation), local_of(old).roots(observation))
        server.load(new.state_dict(), 8)
        assert remote.version == 1  # still the version of the last roots call
        assert_alike(remote.roots(observation), local_of(new).roots(observation))
        assert (remote.version, server.version) == (8, 8)
        with pytest.raises(ValueError, match="version 9 do not match the network"):
            server.load(network_of(RESNET, BOARD).state_dict(), 9)
        with pytest.raises(ValueError, match="only the server loads weights"):
            remote.load(new.state_dict(), 9)
        assert_alike(remote.roots(observation), local_of(new).roots(observation))
        remote.close()


def test_invalid_request_raises_without_affecting_other_clients():
    network = network_of()
    with serving(server_of(network)) as server:
        good, bad, local = client_of(server), client_of(server), local_of(network)
        for model in (good, local, bad):
            model.roots(observations(FLAT, ROWS))
        right = selection(np.random.default_rng(0), 3, np.arange(ROWS), 1)
        for field, value in (("row", ROWS), ("parent", NODES), ("action", 3), ("node", -1)):
            wrong = right._replace(**{field: np.full(ROWS, value, np.int32)})
            with pytest.raises(ValueError, match="out of range"):
                bad.recurrent(wrong)
        with pytest.raises(ValueError, match="nodes out of range"):
            bad.move_nodes(np.full((ROWS, 1), NODES, np.int32), np.ones(ROWS, np.int32))
        with pytest.raises(ValueError, match=f"{ROWS + 1} observations exceed"):
            bad.roots(observations(FLAT, ROWS + 1))
        with pytest.raises(ValueError, match=f"for {ROWS + 1} rows.*increase.*rows_per_client"):
            bad.recurrent(selection(np.random.default_rng(0), 3, np.arange(ROWS + 1), 1))
        with pytest.raises(ValueError, match=r"shape \[4\]; the network expects \[5\]"):
            bad.roots(np.zeros((2, 4), np.float32))
        assert_alike(good.recurrent(right), local.recurrent(right))
        # The rejected client can continue.
        assert_alike(bad.recurrent(right), local.recurrent(right))
        for model in (good, bad):
            model.close()


def test_a_message_larger_than_its_slot_is_an_error():
    with pytest.raises(ValueError, match="a message of 512 bytes does not fit into a slot of 400"):
        arrays_in(np.zeros(400, np.uint8), [((100,), np.float32), ((1,), np.int8)])


def test_uint8_observations_are_sent_without_conversion():
    network = network_of(RESNET, BOARD)
    local = local_of(network)
    with serving(server_of(network, observation_dtype=np.uint8)) as server:
        remote = client_of(server)
        observation = observations(BOARD, ROWS)
        for dtype in (np.uint8, np.bool_):
            sent = observation.astype(dtype)
            assert_alike(remote.roots(sent), local.roots(sent))
        with pytest.raises(ValueError, match="observation_dtype=float32"):
            remote.roots(observation)
        remote.close()
