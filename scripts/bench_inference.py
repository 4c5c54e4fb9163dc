"""Compares central inference with one network per process, and measures the transport overhead.

    python scripts/bench_inference.py
    python scripts/bench_inference.py --clients 1 2 4 8 --rows 128 --override network=resnet_small

Each client is a process that searches `--rows` random positions at a time, with a recipe's search
and an untrained network. `central` clients share one server process, and `local` clients each
have their own network. Throughput is summed over all clients during a common interval.

- `latency_microseconds`: median time of a network call as seen by a client, including any wait for
  other clients.
- `ring_microseconds`: median round trip through shared memory to a server that replies at once.
- `call_microseconds`: extra time of a central call over a local one, with one client.

The last output line is a JSON object.
"""

import argparse
import json
import multiprocessing
import threading
import time
from multiprocessing.connection import Connection
from statistics import median
from typing import Any

import numpy as np

from mcts import ModelOutput, Search, Selection, draw_noise, run
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.inference import InferenceServer, LocalModel, RemoteModel, RingTransport
from muzero.inference.central.messages import RingTicket
from muzero.inference.central.ring import ClientRing, Listener, Ticket
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import configure_torch
from muzero.runtime.assembly.searches import search_settings

_SPAWN = multiprocessing.get_context("spawn")
_STARTING_SECONDS = 120.0


class Timed:
    """Model wrapper that times each step."""

    def __init__(self, model: LocalModel | RemoteModel) -> None:
        self.model = model
        self.nanoseconds: list[int] = []

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Evaluates the selection and records the time."""
        start = time.perf_counter_ns()
        output = self.model.recurrent(selection)
        self.nanoseconds.append(time.perf_counter_ns() - start)
        return output


def serve(config: Config, num_clients: int, rows: int, connection: Connection) -> None:
    """Runs a server process: sends its ticket, then reports on request until stopped."""
    configure_torch(1)
    server = InferenceServer(
        Builder.of(config).network(),
        max_clients=num_clients,
        rows_per_client=rows,
        num_nodes=config.search.num_simulations + 1,
        discount=config.targets.gamma,
    )
    connection.send(server.ticket())
    thread = threading.Thread(target=server.serve)
    thread.start()
    while connection.recv() == "report":
        connection.send(server.report())
    server.stop()
    thread.join()


def search(
    config: Config, ticket: RingTicket | None, rows: int, num_threads: int, connection: Connection
) -> None:
    """Runs a client process: warms up, searches until the given deadline, and reports."""
    configure_torch(1)
    builder = Builder.of(config)
    settings = search_settings(config.search, None)
    rows_per_thread = rows // num_threads
    rng = np.random.default_rng(0)
    shape = (rows_per_thread, *builder.spec.observation_shape)
    observation = rng.integers(0, 2, shape).astype(np.float32)
    legal = np.ones((rows_per_thread, builder.spec.num_actions), np.bool_)
    noise = draw_noise(settings, legal, rng)
    models: list[Timed] = []
    searches: list[Search] = []
    for _ in range(num_threads):
        model: LocalModel | RemoteModel
        if ticket is not None:
            model = RemoteModel(RingTransport(ticket))
        else:
            model = LocalModel(
                builder.network(),
                batch_size=rows_per_thread,
                num_nodes=settings.num_simulations + 1,
                discount=config.targets.gamma,
            )
        models.append(Timed(model))
        searches.append(builder.search(rows_per_thread, settings))

    def search_once(index: int) -> None:
        root = models[index].model.roots(observation)
        run(searches[index], models[index], root, legal, noise)

    def search_until(index: int, end: float) -> None:
        while time.monotonic() < end:
            search_once(index)

    for index in range(num_threads):
        for _ in range(3):
            search_once(index)
        models[index].nanoseconds.clear()
    connection.send("ready")
    end = connection.recv()  # a deadline on the monotonic clock
    threads = [
        threading.Thread(target=search_until, args=(index, end)) for index in range(num_threads)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    nanoseconds = [each for model in models for each in model.nanoseconds]
    connection.send((len(nanoseconds) * rows_per_thread, median(nanoseconds) / 1e3))


def start(function: Any, *arguments: Any) -> tuple[Any, Connection]:
    """Starts a process that receives a pipe as its last argument; returns it and our end."""
    mine, theirs = _SPAWN.Pipe()
    process = _SPAWN.Process(target=function, args=(*arguments, theirs), daemon=True)
    process.start()
    theirs.close()
    return process, mine


def receive(connection: Connection, seconds: float = _STARTING_SECONDS) -> Any:
    if not connection.poll(seconds):
        raise TimeoutError("a benchmark process did not respond")
    return connection.recv()


def measure(config: Config, mode: str, num_clients: int, arguments: argparse.Namespace) -> dict:
    """Measures `central` or `local` inference with this many clients."""
    rows, num_threads = arguments.rows, arguments.threads
    ticket, server, server_pipe = None, None, None
    if mode == "central":
        num_connections, rows_per_thread = num_clients * num_threads, rows // num_threads
        server, server_pipe = start(serve, config, num_connections, rows_per_thread)
        ticket = receive(server_pipe)
    clients = [start(search, config, ticket, rows, num_threads) for _ in range(num_clients)]
    for _, pipe in clients:
        receive(pipe)
    if server_pipe is not None:
        server_pipe.send("report")  # resets the server's statistics
        receive(server_pipe)
    end = time.monotonic() + arguments.seconds
    for _, pipe in clients:
        pipe.send(end)
    results = [receive(pipe) for _, pipe in clients]
    for process, _ in clients:
        process.join()
    measured = {
        "simulations_per_second": round(sum(count for count, _ in results) / arguments.seconds),
        "latency_microseconds": round(median(latency for _, latency in results), 1),
    }
    if server is not None and server_pipe is not None:
        server_pipe.send("report")
        report = receive(server_pipe)
        server_pipe.send("stop")
        server.join()
        for name in ("occupancy", "timeout_fraction"):
            measured[name] = round(report[f"inference/{name}"], 4)
    return measured


def echo(connection: Connection) -> None:
    """Runs a server process that replies immediately."""
    free = [0]
    listener = Listener(
        request_bytes=64, reply_bytes=64, take_place=lambda: free.pop() if free else None
    )
    connection.send(listener.ticket)
    has_left = False
    while not has_left:
        polled = listener.poll(1.0)
        for end in polled.asked:
            end.ring()
        has_left = bool(polled.left)
    listener.close()


def measure_ring(seconds: float) -> float:
    """Returns the median round-trip time in microseconds."""
    process, pipe = start(echo)
    ticket: Ticket = receive(pipe)
    ring = ClientRing(ticket)
    nanoseconds: list[int] = []
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        before = time.perf_counter_ns()
        ring.call()
        nanoseconds.append(time.perf_counter_ns() - before)
    ring.close()
    process.join()
    return round(median(nanoseconds) / 1e3, 1)


def main() -> None:
    """Runs the benchmark and prints the results."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 2, 4])
    parser.add_argument("--rows", type=int, default=64, help="positions per client")
    parser.add_argument("--threads", type=int, default=1, help="threads that split a client's rows")
    parser.add_argument("--seconds", type=float, default=3.0, help="duration of each measurement")
    parser.add_argument("--experiment", default="tictactoe")
    parser.add_argument("--override", action="append", default=[], help="a config override")
    arguments = parser.parse_args()
    if arguments.rows < 1 or arguments.threads < 1 or arguments.rows % arguments.threads:
        parser.error(
            f"--rows {arguments.rows} must be a positive multiple of --threads {arguments.threads}"
        )
    config = compose([f"experiment={arguments.experiment}", *arguments.override])
    result: dict[str, Any] = {
        "rows": arguments.rows,
        "threads": arguments.threads,
        "simulations": config.search.num_simulations,
        "parameters": Builder.of(config).network().num_parameters(),
        "ring_microseconds": measure_ring(arguments.seconds),
        "clients": {},
    }
    print(f"ring: {result['ring_microseconds']} microseconds")
    for num_clients in arguments.clients:
        measured = result["clients"][str(num_clients)] = {
            mode: measure(config, mode, num_clients, arguments) for mode in ("central", "local")
        }
        for mode, values in measured.items():
            print(f"{num_clients} clients, {mode}: {values}")
    if "1" in result["clients"]:
        latency = [result["clients"]["1"][mode]["latency_microseconds"] for mode in measured]
        result["call_microseconds"] = round(latency[0] - latency[1], 1)
    print(json.dumps(result))


if __name__ == "__main__":
    main()
