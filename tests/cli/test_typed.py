"""Running a command in the test's process restores the state of that process."""

import sys

import pytest

from tests.typed import type_command


def test_absl_logging_does_not_close_the_captured_output(tmp_path) -> None:
    logging = pytest.importorskip("absl.logging")
    handler = logging.get_absl_handler().python_handler
    before = handler.stream
    handler.setStream(sys.stderr)
    settings = "debug=smoke", "learner.num_steps=2", "evaluation.games=0"
    type_command("muzero-train", "experiment=tictactoe", *settings, folder=tmp_path)
    assert not sys.stderr.closed and handler.stream is sys.stderr
    handler.setStream(before)
