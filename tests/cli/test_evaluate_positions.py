"""Parallel grading of positions when a worker process dies."""

import threading

import pytest

from muzero.cli.evaluate import positions
from muzero.config.compose import compose
from muzero.runtime.child import ChildDied

judges: list["Judge"] = []


class Judge:
    """Fake worker: the first dies, and the others block until they are closed."""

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


def test_dead_worker_leaves_no_blocked_thread(tmp_path, monkeypatch):
    """Python joins all pool threads at exit, so a blocked one would hang the command."""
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
