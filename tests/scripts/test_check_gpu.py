"""The parts of `scripts/check_gpu.py` that need no GPU."""

import runpy
from pathlib import Path

import pytest

import muzero


def test_interrupted_run_gives_no_figures(monkeypatch):
    def interrupted(*settings, callbacks):
        for step in (50, 100, 120):
            callbacks[0].on_log(step, {})

    monkeypatch.setattr(muzero, "train", interrupted)
    monkeypatch.setattr("shutil.which", lambda name: None)
    script = runpy.run_path(str(Path(__file__).parents[2] / "scripts/check_gpu.py"))
    with pytest.raises(SystemExit, match="tictactoe stopped after 120 of 200 steps"):
        script["measure"]("tictactoe", 200, [])
