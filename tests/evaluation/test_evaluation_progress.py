"""A long evaluation reports how far it is, also from another process."""

import logging
import threading

import pyspiel
import pytest

from muzero.evaluation import progress
from muzero.evaluation.evaluator import evaluate_opponents
from muzero.evaluation.players import RandomPlayer
from muzero.runtime.periodic_evaluation import worker
from tests.runtime.runs import until
from tests.typed import without_timed_lines


@pytest.fixture(autouse=True)
def frequent_lines(monkeypatch):
    monkeypatch.setattr(progress, "FIRST_SECONDS", 0.002)
    monkeypatch.setattr(worker, "RELAY_SECONDS", 0.0)


def test_progress_is_shown_while_an_opponent_thinks():
    lines = []
    expected = "evaluating: against slow, 0 of 1 games finished, move 2, 0:00:"

    class Slow(RandomPlayer):
        def select(self, states, seeds):
            if states and states[0].move_number() == 3:
                until(lambda: any(line.startswith(expected) for line in lines))
            return super().select(states, seeds)

    game, threads = pyspiel.load_game("tic_tac_toe"), threading.active_count()
    with progress.showing_progress("evaluating", lines.append):
        evaluate_opponents(
            RandomPlayer(), {"slow": Slow()}, game, games=1, max_opening_moves=0, seed=0
        )
    assert any(line.startswith(expected) for line in lines)
    assert without_timed_lines("\n".join([*lines, "an error\n"])) == "an error\n"
    assert threading.active_count() <= threads


@pytest.mark.parametrize("is_remote", [False, True])
def test_progress_of_a_worker_reaches_the_log_of_its_run(tmp_path, caplog, is_remote):
    file = tmp_path / "evaluation" / "progress.txt"
    task = worker.Task(7, {}, file.with_name("step_7"), False)
    evaluation = worker.Evaluation()
    evaluation.begin(task)

    def is_logged():
        evaluation.relay_progress()
        return "evaluating learner step 7: 3 of 40 games finished, move 50" in caplog.text

    with caplog.at_level(logging.INFO), worker._progress_of(task, is_remote):
        progress.note_games(3, 40, 50)
        until(is_logged)
    assert not file.exists()
