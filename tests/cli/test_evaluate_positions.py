"""Positions judged side by side, where one of those who judge dies."""

import threading

import pytest

from muzero.cli.evaluate import positions
from muzero.config.compose import compose
from muzero.runtime.child import ChildDied

judges: list["Judge"] = []


class Judge:
    """The first one dies, the others work until they are ended."""

    def __init__(self, *_, **__) -> None:
        self.has_begun = False
        self.ended = threading.Event()
        judges.append(self)

    def get_ready(self) -> None:
        pass

    def send(self, *_) -> None:
        pass

    def receive(self) -> None:
        if not self.has_begun:
            self.has_begun = True
            return
        self.ended.wait(0.1 if self is judges[0] else None)
        raise ChildDied("a judge's process died")

    def ask(self, *_) -> None:
        self.receive()

    def close(self, *, at_once: bool) -> None:
        self.ended.set()


def test_a_judge_that_dies_keeps_nobody_waiting(tmp_path, monkeypatch):
    """Python waits at its end for all threads of a pool, and so would whoever started the evaluation."""
    pytest.importorskip("bitbully", reason="needs the extra `solver`")
    monkeypatch.setattr(positions, "Child", Judge)
    monkeypatch.setattr(positions, "_CHUNK", 1)
    (tmp_path / "two.txt").write_text("444444 1\n" * 50)
    before = set(threading.enumerate())
    with pytest.raises(ChildDied):
        positions.evaluate_positions(
            compose(["experiment=connect_four"]),
            {},
            0,
            [tmp_path / "two.txt"],
            num_simulations=0,
            processes=2,
        )
    for thread in set(threading.enumerate()) - before:
        thread.join(5.0)
        assert not thread.is_alive()
