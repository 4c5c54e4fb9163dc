"""The `muzero-play` command line."""

import http.client
import json
import re
import shutil
import signal
import subprocess
import sys

import pytest

from muzero.checkpoint import CheckpointManager
from muzero.config.store import load_config, save_config
from tests.play.games import TIC_TAC_TOE, TwoCheckpoints, make_builder
from tests.typed import type_command


@pytest.fixture(scope="module")
def run_dir(tmp_path_factory):
    """Create a run directory with two untrained checkpoints."""
    folder = tmp_path_factory.mktemp("run")
    builder = make_builder(*TIC_TAC_TOE)
    save_config(builder.config, folder)
    weights = TwoCheckpoints(builder)
    with CheckpointManager(folder / "checkpoints", kept=2) as manager:
        for step in (0, 5):
            manager.save(step, {"acting": weights.load(step)[0]})
    return folder


def test_a_game_in_the_terminal(run_dir):
    arguments = (f"run={run_dir}", "simulations=8")
    output = type_command("muzero-play", *arguments, folder=run_dir, keys="4\nh\nr\nq\n").out
    assert "learner step 5, 8 simulations per move" in output
    assert "The agent plays o(" in output
    assert "predicted line" in output
    (record,) = [
        json.loads(line[line.index("{") :]) for line in output.splitlines() if '"game"' in line
    ]
    assert record["actions"][0] == 4
    assert record["learner_step"] == 5


def test_run_trained_on_missing_gpu_is_playable(run_dir, tmp_path):
    folder = shutil.copytree(run_dir, tmp_path / "run")
    config = load_config(folder)
    config.runtime.device = "cuda:99"
    (folder / "config.yaml").unlink()
    save_config(config, folder)
    arguments = (f"run={folder}", "simulations=8")
    output = type_command("muzero-play", *arguments, folder=folder, keys="4\nq\n").out
    assert "The agent plays o(" in output


@pytest.fixture
def sigint_enabled():
    """Restore SIGINT, which shell background jobs and their subprocesses would ignore."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.medium
@pytest.mark.usefixtures("sigint_enabled")
def test_the_page_is_served_until_ctrl_c(run_dir):
    arguments = ("web=true", "port=0", "step=0", "side=second", "simulations=4")
    with subprocess.Popen(
        [sys.executable, "-m", "muzero.play", f"run={run_dir}", *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            lines = [process.stdout.readline() for _ in range(2)]
            address = re.search(r"http://(127\.0\.0\.1:\d+)/", lines[1])
            assert address, lines
            connection = http.client.HTTPConnection(address[1], timeout=60)
            connection.request("GET", "/api/state")
            state = json.loads(connection.getresponse().read())
            connection.close()
            assert state["settings"]["step"] == 0
            assert state["settings"]["steps"] == [0, 5]
            assert state["turn"] == "agent"
        finally:
            process.send_signal(signal.SIGINT)
        try:
            rest, _ = process.communicate(timeout=60)
        finally:
            process.kill()
        assert "Traceback" not in rest
        assert process.returncode == 0, rest


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("step=3",), "no checkpoint of learner step 3; it has [0, 5]"),
        (("checkpoint=best",), "no checkpoint marked as the best"),
        (("checkpoint=old",), "must be auto, newest or best"),
        (("checkpoint=best", "step=5"), "name two checkpoints"),
        (("side=third",), "must be one of first, second, both, watch"),
        (("simulations=0",), "simulations=0"),
        (("time_limit=0",), "time_limit=0"),
        (("chance_seed=-1",), "chance_seed=-1 must be at least 0"),
        (("web=true", "port=70000"), "port=70000"),
        (("web=true", "host=192.0.2.1", "port=0"), "host=192.0.2.1"),
        (("prot=1",), "port"),
    ],
)
def test_invalid_arguments_are_reported_without_traceback(run_dir, arguments, message):
    command = ("muzero-play", f"run={run_dir}", *arguments)
    assert message in type_command(*command, folder=run_dir, status=2).err
