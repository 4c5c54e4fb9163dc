"""The utilization of the roles and of the network is measured and logged."""

import numpy as np
import pytest

from muzero.config.compose import compose
from muzero.inference.evaluators import Evaluator
from muzero.metrics import read_rows
from muzero.runtime.assembly.components import Builder
from muzero.runtime.collection import LocalCollector, ProcessCollector, Work
from muzero.selfplay import SelfPlay
from tests.runtime.runs import make_run

NUM_GAMES, NUM_SIMULATIONS = 12, 8
BOARD = (
    "experiment=tictactoe",
    "debug=smoke",
    f"selfplay.num_games={NUM_GAMES}",
    f"search.num_simulations={NUM_SIMULATIONS}",
    "selfplay.opening_fraction=0",
)


class CountedEvaluator:
    """Records the batch size of every network call."""

    def __init__(self, evaluator: Evaluator, rows: list[int]) -> None:
        self._evaluator, self._calls = evaluator, rows

    def initial(self, observation, memory, rows):
        self._calls.append(len(observation))
        return self._evaluator.initial(observation, memory, rows)

    def recurrent(self, memory, rows):
        self._calls.append(len(rows.target))
        return self._evaluator.recurrent(memory, rows)

    def __getattr__(self, name):
        return getattr(self._evaluator, name)


def watched(*overrides: str) -> tuple[SelfPlay, list[int]]:
    selfplay = Builder.of(compose([*BOARD, *overrides])).selfplay()
    rows: list[int] = []
    models = getattr(selfplay.model, "halves", (selfplay.model,))
    for model in models:
        network = getattr(model, "network", model)
        network.evaluator = CountedEvaluator(network.evaluator, rows)
    return selfplay, rows


def test_leaves_of_all_roots_are_evaluated_in_one_call():
    selfplay, rows = watched("search=puct")
    selfplay.play(0)
    assert rows == [NUM_GAMES] * (1 + NUM_SIMULATIONS)
    assert selfplay.report()["selfplay/rows_per_network_call"] == NUM_GAMES


@pytest.mark.parametrize(
    "overrides",
    [
        ("search=gumbel",),
        ("search=puct", "selfplay.full_search_fraction=0.5", "selfplay.fast_simulations=2"),
        ("search=puct", "selfplay.reuse_subtree=true"),
        ("search=puct", "selfplay.opening_fraction=1", "selfplay.max_opening_moves=3"),
        ("search=gumbel", "search.pipelined=true"),
        ("search=gumbel", "search.pipelined=true", "selfplay.num_games=2"),
        ("search=puct", "search.dynamics=rules", "selfplay.num_games=3"),
    ],
    ids=str,
)
def test_mean_batch_size_matches_the_network_calls(overrides):
    selfplay, rows = watched(*overrides)
    for move in range(6):
        selfplay.play(move)
    reported = selfplay.report()["selfplay/rows_per_network_call"]
    assert reported == pytest.approx(np.mean(rows))
    assert 1 <= reported <= NUM_GAMES
    rows.clear()
    selfplay.play(6)
    assert selfplay.report()["selfplay/rows_per_network_call"] == pytest.approx(np.mean(rows))


@pytest.mark.medium
@pytest.mark.parametrize("overlap", [True, False], ids=["overlapped", "in turn"])
def test_every_record_reports_utilization(tmp_path, overlap):
    """Each record has the time fractions of self-play, the learner and evaluation."""
    settings = ("learner.num_steps=60", "runtime.log_interval=10", "evaluation.interval=30")
    make_run(tmp_path, *settings, "evaluation.games=4", f"runtime.overlap={overlap}").train()
    rows = read_rows(tmp_path / "metrics.jsonl")
    assert len(rows) >= 5
    fraction_names = (
        "time/learner_fraction",
        "selfplay/busy_time_fraction",
        "time/selfplay_fraction",
    )
    for row in rows:
        if overlap and "evaluation/learner_step" in row:  # it may come a moment after another
            continue
        for fraction_name in fraction_names:
            assert 0.0 < row[fraction_name] <= 1.0, fraction_name
        assert row["selfplay/rows_per_network_call"] > 1
        parts = [
            value for name, value in row.items() if name.startswith("time/") and "fraction" in name
        ]
        assert sum(parts) <= 1.0 + 1e-9
    evaluated = [
        row
        for row in rows
        if any(name.endswith("/win_rate") for name in row if name.startswith("evaluation/"))
    ]
    assert len(evaluated) == 2
    assert 0.0 < evaluated[-1]["time/evaluation_fraction"] < 1.0  # the last one is waited for
    if overlap:
        return
    assert 0.0 < evaluated[0]["time/evaluation_fraction"] < 1.0
    # A fraction is reported in every record once it has been measured. It is near 0 with overlap,
    # and otherwise 0 in intervals without an evaluation.
    after = rows[rows.index(evaluated[0]) + 1]
    assert after["time/evaluation_fraction"] < 0.5 * evaluated[0]["time/evaluation_fraction"]


@pytest.mark.medium
def test_busy_fraction_counts_only_work_in_either_process():
    config = compose([*BOARD])
    for make in (lambda: LocalCollector(Builder.of(config)), lambda: ProcessCollector(config)):
        collector = make()
        try:
            collector.report()
            assert collector.report()["selfplay/busy_time_fraction"] == 0.0
            collector.begin(Work(0, 0, None, None))
            collector.finish()
            assert 0.0 < collector.report()["selfplay/busy_time_fraction"] <= 1.0
        finally:
            collector.close()
