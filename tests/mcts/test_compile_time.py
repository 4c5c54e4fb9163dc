import logging
import time

from mcts.compile_time import compile_seconds
from mcts.jit import inlined, kernel
from muzero.learner.pace import Pace


def test_compilation_is_logged_once_and_excluded_from_the_time_limit(tmp_path, caplog):
    source = tmp_path / "fresh.py"
    source.write_text("@kernel\ndef doubled(x):\n    return twice(x)\n")
    names = {"kernel": kernel, "twice": inlined(lambda x: 2 * x), "__name__": "fresh"}
    exec(compile(source.read_text(), str(source), "exec"), names)
    pace, before, start = Pace(10, minutes=1.0), compile_seconds(), time.monotonic()
    pace.last_step(0)
    with caplog.at_level(logging.INFO, "mcts"):
        assert [names["doubled"](2), names["doubled"](3)] == [4, 6]
    compiling = compile_seconds() - before
    assert compiling > 0.005
    assert pace.seconds <= time.monotonic() - start - compiling + 0.002
    assert [message.split(": ")[1] for message in caplog.messages] == ["doubled"]


def test_inlined_helper_can_be_called_from_python():
    assert inlined(lambda x: x + 1)(2) == 3
