import logging
import time

from mcts.compile_time import announce_compilation, compile_seconds
from mcts.jit import inlined, kernel
from muzero.learner.pace import Pace


def test_compilation_is_logged_once_and_excluded_from_the_time_limit(tmp_path, caplog):
    source = tmp_path / "fresh.py"
    source.write_text(
        "@kernel\ndef doubled(x):\n    return twice(x)\n@kernel\ndef same(x):\n    return x\n"
    )
    announce_compilation.cache_clear()
    names = {"kernel": kernel, "twice": inlined(lambda x: 2 * x), "__name__": "fresh"}
    exec(compile(source.read_text(), str(source), "exec"), names)
    pace, before, start = Pace(10, minutes=1.0), compile_seconds(), time.monotonic()
    pace.last_step(0)
    with caplog.at_level(logging.DEBUG, "mcts"):
        assert [names["doubled"](2), names["doubled"](3), names["same"](1)] == [4, 6, 1]
    compiling = compile_seconds() - before
    assert compiling > 0.005
    assert pace.seconds <= time.monotonic() - start - compiling + 0.002
    assert [record.levelname for record in caplog.records] == ["INFO", "DEBUG", "DEBUG"]
    assert caplog.messages[1:] == ["compiling doubled", "compiling same"]


def test_inlined_helper_can_be_called_from_python():
    assert inlined(lambda x: x + 1)(2) == 3
