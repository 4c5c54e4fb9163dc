"""A command in the test's own process leaves that process as it was."""

import sys

import pytest

from tests.typed import type_command


def test_the_log_of_absl_does_not_take_the_tests_output_with_it(tmp_path) -> None:
    logging = pytest.importorskip("absl.logging")
    handler = logging.get_absl_handler().python_handler
    before = handler.stream
    handler.setStream(sys.stderr)
    settings = "debug=smoke", "learner.num_steps=2", "evaluation.games=0"
    type_command("muzero-train", "experiment=tictactoe", *settings, folder=tmp_path)
    assert not sys.stderr.closed and handler.stream is sys.stderr
    handler.setStream(before)
