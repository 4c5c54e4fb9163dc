"""Ctrl-C sent to a command's process group ends it within seconds, without losing anything."""

import os
import pty
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from muzero.runtime.players import open_checkpoint
from tests.typed import without_timed_lines

# Background jobs of a shell ignore Ctrl-C, and so would processes started by a test in one.
HEEDS_CTRL_C = """
import runpy, signal
signal.signal(signal.SIGINT, signal.default_int_handler)
runpy.run_module("muzero.{}", run_name="__main__", alter_sys=True)
"""
PATIENCE_SECONDS = 120.0  # until there is something to interrupt
ENDS_WITHIN_SECONDS = 20.0  # on a busy machine


def interrupt(
    module: str,
    *arguments: str,
    folder: Path,
    sign: str,
    code: int,
    by: signal.Signals = signal.SIGINT,
    closes_output: bool = False,
) -> tuple[str, str]:
    """Interrupts a command after the first line with `sign`; returns its later output."""
    errors = folder / "errors"
    with (
        errors.open("w") as file,
        subprocess.Popen(
            [sys.executable, "-u", "-c", HEEDS_CTRL_C.format(module), *arguments],
            stdout=subprocess.PIPE,
            stderr=file,
            text=True,
            cwd=folder,
            start_new_session=True,
        ) as process,
    ):
        assert process.stdout is not None
        try:
            started = time.monotonic()
            while sign not in (line := process.stdout.readline()):
                assert line and time.monotonic() < started + PATIENCE_SECONDS, errors.read_text()
            time.sleep(1.0)
            if closes_output:
                process.stdout.close()
            os.killpg(process.pid, by)
            started = time.monotonic()
            rest, _ = process.communicate(timeout=PATIENCE_SECONDS)
            assert time.monotonic() - started < ENDS_WITHIN_SECONDS
        finally:
            process.kill()
    assert process.returncode == code, rest + errors.read_text()
    return rest, without_timed_lines(errors.read_text())


@pytest.mark.medium
@pytest.mark.parametrize(
    "arguments",
    [
        ("opponent=rollout:2000", "games=100000"),
        pytest.param(("positions=builtin", "simulations=3000", "processes=2"), id="processes"),
    ],
)
def test_interrupted_evaluation_prints_one_line(tmp_path: Path, arguments: tuple[str, ...]) -> None:
    if "positions=builtin" in arguments:
        pytest.importorskip("bitbully", reason="needs the extra `solver`")
    _, errors = interrupt(
        "cli.evaluate.command",
        "run=builtin:connect_four",
        *arguments,
        folder=tmp_path,
        sign="environment: ",
        code=130,
    )
    assert errors == "stopped\n"


@pytest.mark.medium
def test_env_subprocesses_survive_until_the_run_is_saved(
    tmp_path: Path,
) -> None:
    rest, errors = interrupt(
        "train",
        "env=gym",
        "env.id=CartPole-v1",
        "env.vectorization=async",
        "debug=smoke",
        "learner.num_steps=1000000",
        "logger.progress=plain",
        "run_dir=run",
        folder=tmp_path,
        sign="evaluating learner step",
        code=0,
    )
    assert errors == ""
    step = open_checkpoint(tmp_path / "run").step
    assert f"stopped and saved at learner step {step} of 1000000" in rest


@pytest.mark.medium
def test_run_is_saved_if_ctrl_c_also_ends_the_reader_of_its_output(tmp_path: Path) -> None:
    _, errors = interrupt(
        "train",
        "experiment=tictactoe",
        "debug=smoke",
        "learner.num_steps=1000000",
        "runtime.checkpoint_interval=1000000",
        "evaluation.games=0",
        "logger.progress=plain",
        "logger.progress_interval_seconds=0.1",
        "run_dir=run",
        folder=tmp_path,
        sign="loss",
        code=0,
        closes_output=True,
    )
    assert errors == ""
    assert open_checkpoint(tmp_path / "run").step > 0


@pytest.mark.slow
def test_a_sweep_ends_with_the_run_that_is_stopped(tmp_path: Path) -> None:
    rest, errors = interrupt(
        "train",
        "experiment=tictactoe",
        "debug=smoke",
        "learner.num_steps=1000000",
        "logger.progress=plain",
        "logger.progress_interval_seconds=0.1",
        "runtime.overlap=false",
        "evaluation.games=0",
        "hydra.sweep.dir=sweep",
        "-m",
        "seed=1,2",
        folder=tmp_path,
        sign="step 1",
        code=130,
    )
    assert errors == "stopped: the sweep ends with this run\n"
    assert "resume: " in rest
    assert [path.name for path in (tmp_path / "sweep").glob("*/checkpoints")] == ["checkpoints"]


@pytest.mark.medium
def test_play_server_of_a_rendering_env_exits_on_sigterm(tmp_path: Path, released: Path) -> None:
    pytest.importorskip("pygame")
    interrupt(
        "play",
        f"run={released / 'cartpole'}",
        "port=0",
        folder=tmp_path,
        sign="play at http://",
        code=-signal.SIGTERM,
        by=signal.SIGTERM,
    )


@pytest.mark.ray
@pytest.mark.slow
def test_a_fleet_leaves_its_evaluation_to_the_resumed_run(tmp_path: Path) -> None:
    rest, _ = interrupt(
        "train",
        "experiment=tictactoe",
        "debug=smoke",
        "runtime=ray",
        "evaluation.opponents=[rollout:3000]",
        "evaluation.games=100000",
        "logger.progress=plain",
        "run_dir=run",
        folder=tmp_path,
        sign="evaluating learner step",
        code=0,
    )
    assert "is left to the" in rest
    assert open_checkpoint(tmp_path / "run").step > 0


@pytest.mark.medium
@pytest.mark.parametrize("runtime", ["local", pytest.param("ray", marks=pytest.mark.ray)])
def test_closing_the_terminal_saves_the_run(tmp_path: Path, runtime: str) -> None:
    settings = (
        f"experiment=tictactoe debug=smoke runtime={runtime} learner.num_steps=1000000 run_dir=run "
        "runtime.checkpoint_interval=1000000 evaluation.games=0"
    )
    program = "import signal; signal.signal(signal.SIGHUP, signal.SIG_DFL)" + HEEDS_CTRL_C
    command = [sys.executable, "-c", program.format("train"), *settings.split()]
    terminal, device = pty.openpty()
    streams = {"stdout": device, "stderr": device}
    with subprocess.Popen(command, cwd=tmp_path, start_new_session=True, **streams) as process:
        try:
            os.close(device)
            shown = b""
            while b"loss" not in shown:
                shown += os.read(terminal, 4096)
            os.close(terminal)
            for _ in range(2):  # from the shell, and from the kernel
                os.killpg(process.pid, signal.SIGHUP)
                time.sleep(0.01)
            assert process.wait(PATIENCE_SECONDS) == 0
        finally:
            process.kill()
    assert open_checkpoint(tmp_path / "run").step > 0
