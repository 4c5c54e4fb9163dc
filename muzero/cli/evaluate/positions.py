"""`muzero-evaluate run=... positions=...`: grades an agent at solved connect four positions."""

import json
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from queue import SimpleQueue
from typing import Any

import numpy as np
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TimeRemainingColumn
from torch import Tensor

from muzero.config.environments import OpenSpielConfig
from muzero.config.schema import Config
from muzero.envs.open_spiel.batched import load_game
from muzero.evaluation.connect_four import ConnectFourSolver, is_connect_four
from muzero.evaluation.positions import (
    FULL,
    Answers,
    Position,
    ScoreArray,
    describe,
    label,
    read_positions,
    report,
)
from muzero.evaluation.progress import note_stage, print_progress, showing_progress
from muzero.host.machine import usable_cores
from muzero.metrics.progress import shared_console
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import choose_device
from muzero.runtime.child import Child
from muzero.runtime.players import agent_player
from muzero.weights import Arrays, to_tensors

_ADVICE = "start the evaluation again; processes=1 uses less memory"
_CHUNK = 100  # fixed, so that results do not depend on the number of processes

Judged = tuple[ScoreArray, Answers, Answers | None]


def position_files(positions: Any) -> list[Path]:
    """Returns the files for `positions=FILE`, `positions=[FILE,FILE]` or `positions=builtin`.

    Raises:
        ValueError: The argument has none of these forms.
    """
    if positions == "builtin":
        from muzero.evaluation.positions import BUILTIN, STAGES

        return [BUILTIN / f"{stage}.txt" for stage in STAGES]
    names = positions if isinstance(positions, list) else [positions]
    if not names or not all(isinstance(name, str) and name for name in names):
        raise ValueError(
            f"positions={positions!r} must be a file of connect four positions, or a list such as "
            "[a.txt,b.txt], or builtin; chess takes EPD files"
        )
    return [Path(name) for name in names]


def evaluate_at_positions(
    config: Config,
    weights: dict[str, Tensor],
    version: int,
    files: list[Path],
    *,
    num_simulations: int,
    processes: int | None,
) -> None:
    """Grades the agent and prints the results for each file, without and with search.

    The last output line is JSON.

    """
    if processes is not None and processes < 1:
        raise ValueError(f"processes={processes} must be at least 1, or null for one per core")
    console = shared_console()
    bar = Progress(
        BarColumn(),
        MofNCompleteColumn(),
        "positions",
        TimeRemainingColumn(),
        console=console,
        transient=True,
        disable=not console.is_terminal,
    )
    task = bar.add_task("positions", total=None)

    def note(done: int, total: int) -> None:
        bar.update(task, completed=done, total=total)
        note_stage(f"{done:,} of {total:,} positions")

    with bar, showing_progress("grading", print_progress):
        reports = evaluate_positions(
            config,
            {name: tensor.cpu().numpy() for name, tensor in weights.items()},
            version,
            files,
            num_simulations=num_simulations,
            processes=processes,
            on_progress=note,
        )
    for name, result in reports.items():
        print(f"{name}: {result['positions']} positions")
        for who in ("network", "search"):
            if who in result:
                print(f"  {describe(who, result[who], result['positions'])}")
    print(json.dumps({"files": reports, "simulations": num_simulations}))


def evaluate_positions(
    config: Config,
    weights: Arrays,
    version: int,
    files: Sequence[Path],
    *,
    num_simulations: int,
    processes: int | None = None,
    on_progress: Callable[[int, int], None] | None = None,
) -> dict[str, Any]:
    """Grades the network and the search at each file's positions; returns `{name: report}` JSON.

    A file is identified by its base name, unless two share one. All files are read before the first
    search.

    Args:
        num_simulations: Simulations per position; 0 grades only the network.
        processes: Number of parallel processes. None uses one per usable core, or one on a GPU.
        on_progress: Called with the positions done and the total.

    Raises:
        ValueError: The run does not play connect four, the extra `solver` is missing, or
            `read_positions` or `label` rejects a file.
    """
    if not isinstance(config.env, OpenSpielConfig) or not is_connect_four(load_game(config.env)):
        raise ValueError(
            "positions: the files hold positions of connect four on 6 rows and 7 columns, and the "
            f"run plays {config.env.name}"
        )
    ConnectFourSolver("positions")  # fails early if the solver is missing
    names = [path.name for path in files]
    if len(set(names)) < len(names):
        names = [str(path) for path in files]
    if len(set(names)) < len(names):
        raise ValueError(f"positions={names} names a file twice")
    by_file = [read_positions(path) for path in files]
    chunks = [
        positions[start : start + _CHUNK]
        for positions in by_file
        for start in range(0, len(positions), _CHUNK)
    ]
    if processes is None:
        processes = usable_cores() if choose_device(config.runtime.device).type == "cpu" else 1
    total, done = sum(map(len, by_file)), 0
    judged: list[Judged] = []
    asked = (weights, version, num_simulations)
    for answers in _judge_all(config, asked, chunks, min(processes, len(chunks))):
        judged.append(answers)
        done += len(answers[0])
        if on_progress is not None:
            on_progress(done, total)
    reports, parts = {}, iter(judged)
    for name, positions in zip(names, by_file, strict=True):
        of_file = [next(parts) for _ in range(0, len(positions), _CHUNK)]
        scores = np.concatenate([scores for scores, _, _ in of_file])
        searched = [search for _, _, search in of_file if search is not None]
        network = _joined([network for _, network, _ in of_file])
        reports[name] = report(scores, network, _joined(searched) if searched else None)
    return reports


def _joined(parts: Sequence[Answers]) -> Answers:
    return Answers(
        np.concatenate([part.actions for part in parts]),
        np.concatenate([part.values for part in parts]),
    )


class Judge:
    """Labels positions and queries an agent with and without search. One per process."""

    def __init__(self, config: Config) -> None:
        assert isinstance(config.env, OpenSpielConfig)
        self._builder, self._game = Builder.of(config), load_game(config.env)
        self._solver = ConnectFourSolver("positions")

    def begin(self, weights: Arrays, version: int, num_simulations: int) -> None:
        """Creates the agents: one without search, and one with it if `num_simulations > 0`."""
        self._players, state = [], to_tensors(weights)
        for simulations in (0, num_simulations)[: 1 + (num_simulations > 0)]:
            agent = self._builder.agent(_CHUNK, simulations)
            agent.model.load(state, version)
            self._players.append((agent, agent_player(self._builder, agent)))

    def judge(self, positions: Sequence[Position]) -> Judged:
        """Returns the exact scores, and the moves and values of the network and the search."""
        scores = label(positions, self._solver)
        states = []
        for position in positions:
            state = self._game.new_initial_state()
            for column in position.columns:
                state.apply_action(column)
            states.append(state)
        answers = []
        for agent, player in self._players:
            judged = agent.judge(player.observations(states), scores > FULL, states)
            answers.append(Answers(*judged))
        return scores, answers[0], answers[1] if len(answers) > 1 else None


def _judge_all(
    config: Config,
    asked: tuple[Arrays, int, int],
    chunks: Sequence[Sequence[Position]],
    processes: int,
) -> Iterator[Judged]:
    """Yields the results of the chunks in order. `asked` holds the arguments of `Judge.begin`."""
    if processes <= 1:
        alone = Judge(config)
        alone.begin(*asked)
        yield from map(alone.judge, chunks)
        return
    config = replace(config, runtime=replace(config.runtime, learner_threads=1))
    children = [
        Child(__name__, config, who="a grading worker", advice=_ADVICE) for _ in range(processes)
    ]
    threads = ThreadPoolExecutor(processes)
    free: SimpleQueue[Child] = SimpleQueue()

    def judge(positions: Sequence[Position]) -> Judged:
        one = free.get()
        try:
            return one.ask("judge", positions)
        finally:
            # Return dead ones too: a thread that blocked forever would keep this process alive.
            free.put(one)

    try:
        for each in children:
            each.get_ready()
            each.send("begin", *asked)
        for each in children:
            each.receive()
            free.put(each)
        yield from threads.map(judge, chunks)
    finally:
        threads.shutdown(wait=False, cancel_futures=True)
        for each in children:
            each.close(at_once=True)


def service(config: Config) -> Judge:
    """Creates the object that serves requests in a grading process; see `Child`."""
    return Judge(config)
