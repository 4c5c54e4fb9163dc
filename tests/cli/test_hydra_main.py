"""The command line of `muzero-train`, with a task that only prints its config."""

import contextlib
import io
import json
import os
import signal
import subprocess
import sys
import time
from dataclasses import asdict
from pathlib import Path

import pytest
import yaml

from muzero.cli.hydra_main import hydra_main, prepare_arguments
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.store import save_config
from tests.clock import SameSecond
from tests.typed import _kept_state, run_as_command


def task(config: Config) -> float:
    if config.seed == 13:
        raise ValueError("seed 13 brings bad luck")
    if config.seed == 16:
        raise KeyError("a bug")
    if config.seed == 17:
        raise KeyboardInterrupt
    if config.seed == 15:
        raise OSError(28, "No space left on device")
    if config.seed == 14:
        Path(config.run_dir, "metrics.jsonl").write_text('{"learner_step": 1}')
        raise ValueError("seed 14 does so later")
    shown = [config.env.name, config.seed, config.learner.num_steps, config.run_dir, config.resume]
    print(json.dumps(shown))
    return 1.0


def command(*arguments: str, folder: Path, code: int = 0) -> tuple[str, str]:
    """Standard output and error of the command, run in `folder`."""
    printed = run_as_command(
        lambda: hydra_main(task), "muzero-train", *arguments, folder=folder, status=code
    )
    return printed.out, printed.err


def test_a_run_and_its_resumption(tmp_path: Path) -> None:
    out, err = command("experiment=tictactoe", "seed=3", folder=tmp_path)
    name, seed, steps, run_dir, resume = json.loads(out.splitlines()[-1])
    assert (name, seed, resume, err) == ("tictactoe", 3, None, "")
    run = Path(run_dir)
    assert run.parent == tmp_path / "runs" / "tictactoe"
    assert [file.name for file in run.iterdir()] == ["config.yaml"]
    header = run.joinpath("config.yaml").read_text().splitlines()[0]
    assert header == "# muzero-train experiment=tictactoe seed=3"

    resumed = [f"resume={run.relative_to(tmp_path)}", f"learner.num_steps={steps + 1}"]
    out, _ = command(*resumed, folder=tmp_path)
    assert json.loads(out.splitlines()[-1]) == ["tictactoe", 3, steps + 1, run_dir, run_dir]
    assert len(list(run.parent.iterdir())) == 1


def test_runs_that_start_in_the_same_second_get_separate_directories(tmp_path, monkeypatch):
    monkeypatch.setattr("hydra.core.utils.datetime", SameSecond())
    for seed in (1, 2):
        command("experiment=tictactoe", f"seed={seed}", folder=tmp_path)
    configs = sorted(tmp_path.glob("runs/tictactoe/2030-01-31_12-00-00*/config.yaml"))
    assert sorted(yaml.safe_load(path.read_text())["seed"] for path in configs) == [1, 2]


def test_a_run_that_cannot_start_leaves_nothing(tmp_path: Path) -> None:
    out, err = command("learner.batch_size=0", "search.kind=pct", folder=tmp_path, code=2)
    assert out == ""
    assert err.splitlines()[0] == "2 settings cannot work:"
    assert len(err.splitlines()) == 3
    _, err = command("env=atari", folder=tmp_path, code=2)
    assert err == "env.game has no value; give one with env.game=...\n"
    assert not list(tmp_path.glob("runs/*/*"))


def test_error_during_training_writes_its_traceback_to_the_log(tmp_path: Path) -> None:
    _, err = command("seed=14", "run_dir=here", folder=tmp_path, code=2)
    log = tmp_path / "here" / "train.log"
    assert err == f"seed 14 does so later\n(the traceback is in {log})\n"
    assert "in task" in log.read_text()


def test_full_disk_is_reported_without_a_traceback(tmp_path: Path) -> None:
    _, err = command("seed=15", "run_dir=here", folder=tmp_path, code=1)
    assert err.startswith(
        f"{tmp_path / 'here'} cannot be written to: No space left on device; free"
    )
    assert "Traceback" not in err and not list(tmp_path.iterdir())


def test_failed_start_leaves_no_directory_and_can_be_retried(tmp_path: Path) -> None:
    _, err = command("seed=13", "run_dir=here", folder=tmp_path, code=2)
    assert err.splitlines()[0] == "seed 13 brings bad luck"
    assert not list(tmp_path.iterdir())
    killed = tmp_path / "here"  # a killed start could not clean up
    killed.mkdir()
    (killed / "config.yaml").write_text("# muzero-train seed=13\nseed: 13\n")
    command("seed=3", "run_dir=here", folder=tmp_path)
    assert "seed: 3" in (killed / "config.yaml").read_text()


@pytest.mark.medium
def test_sweep_gives_each_job_a_directory(tmp_path: Path) -> None:
    out, _ = command("-m", "seed=1,2", "learner.num_steps=5", folder=tmp_path)
    jobs = [json.loads(line) for line in out.splitlines() if line.startswith('["')]
    assert [job[1] for job in jobs] == [1, 2]
    folders = [Path(job[3]) for job in jobs]
    assert folders[0].parent == folders[1].parent
    assert [folder.name for folder in folders] == ["0", "1"]
    assert all((folder / "config.yaml").is_file() for folder in folders)


@pytest.mark.medium
def test_failed_sweep_leaves_no_files(tmp_path: Path) -> None:
    for place in ([], ["hydra.sweep.dir=mine"]):
        _, err = command("-m", "seed=13", "learner.batch_size=8,0", *place, folder=tmp_path, code=2)
        assert "seed 13 brings bad luck" in err
        assert not list(tmp_path.iterdir())


@pytest.mark.medium
def test_sweep_continues_after_failed_runs_and_lists_them_at_the_end(tmp_path: Path) -> None:
    arguments = ["-m", "seed=13,16,14,1", f"hydra.sweep.dir={tmp_path}/sweep"]
    with pytest.raises(SystemExit) as raised, contextlib.redirect_stderr(io.StringIO()):
        run_unchecked(arguments)
    assert raised.value.code == 1
    summary = [line.strip() for line in raised.value.message.splitlines()]
    assert summary[:5] == [
        "3 of 4 runs of the sweep failed:",
        "#0 experiment=tictactoe seed=13",
        "seed 13 brings bad luck",
        "(HYDRA_FULL_ERROR=1 shows the traceback)",
        "#1 experiment=tictactoe seed=16",
    ]
    assert "KeyError: 'a bug'" in summary and "seed 14 does so later" in summary
    assert sorted(os.listdir(tmp_path / "sweep")) == ["2", "3", "multirun.yaml"]


def run_unchecked(arguments: list[str]) -> None:
    """Runs the command without the check that no traceback is printed."""
    with _kept_state():
        hydra_main(task, arguments)


@pytest.mark.medium
def test_ctrl_c_ends_a_sweep_and_earlier_failures_are_listed(tmp_path: Path) -> None:
    out, err = command("-m", "seed=13,17,1", folder=tmp_path, code=130)
    assert "1 of 2 runs of the sweep failed" in err and '["tictactoe", 1' not in out


@pytest.mark.medium
@pytest.mark.parametrize(
    ("saved", "section", "name", "value"),
    [
        (["experiment=cartpole"], "env", "max_restarts", 10),
        (["experiment=cartpole"], "env", "vectorization", "async"),
        (["runtime=ray"], "runtime", "address", "127.0.0.1:6379"),
    ],
)
def test_resume_checks_overrides_against_the_saved_run(tmp_path, saved, section, name, value):
    save_config(compose(saved), tmp_path / "run")
    arguments, seen = ["resume=run", f"{section}.{name}={value}"], []
    run_as_command(lambda: hydra_main(seen.append), "muzero-train", *arguments, folder=tmp_path)
    assert getattr(getattr(seen[0], section), name) == value
    out, _ = command(*arguments, "--cfg", "job", "-p", section, folder=tmp_path)
    assert yaml.safe_load(out) == asdict(getattr(seen[0], section))


@pytest.mark.parametrize(
    ("file", "text", "choice"),
    [
        ("experiment/mine.yaml", "learner:\n  num_steps: 123\n", "experiment=mine"),
        ("experiment/mine.yaml", "learner: {num_steps: 123}\nsearch:\n", "experiment=mine"),
        ("debug/mine.yaml", "defaults: [smoke, _self_]\nlearner: {num_steps: 123}", "debug=mine"),
        ("learner/mine.yaml", "learner: {num_steps: 123}", "learner=mine"),
        ("learner/mine.yaml", "num_steps: 123", "learner=mine"),
    ],
)
def test_recipe_needs_no_package_header(tmp_path, file, text, choice):
    (tmp_path / "my_conf" / file).parent.mkdir(parents=True)
    (tmp_path / "my_conf" / file).write_text(text)
    out, _ = command("--config-dir=my_conf", "env=hex", choice, "--cfg", "job", folder=tmp_path)
    assert yaml.safe_load(out)["learner"]["num_steps"] == 123


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "mine.yaml: the file is empty"),
        ("# later\n", "mine.yaml: the file is empty"),
        ("12\n", "mine.yaml cannot be read"),
        ("# @package global\nseed: 1\n", "begins with `# @package _global_`"),
    ],
)
def test_unusable_recipe_is_named_in_the_error(tmp_path, text, message):
    (tmp_path / "experiment").mkdir()
    (tmp_path / "experiment" / "mine.yaml").write_text(text)
    _, err = command("-cd", ".", "experiment=mine", folder=tmp_path, code=1)
    assert message in err


def test_recipe_that_ends_in_yml_gets_its_new_name(tmp_path):
    (tmp_path / "experiment").mkdir()
    (tmp_path / "experiment" / "mine.yml").write_text("seed: 1")
    _, err = command("-cd", ".", "experiment=mine", folder=tmp_path, code=1)
    assert "mine.yml: rename it to mine.yaml" in err


def test_help_is_custom_and_creates_no_files(tmp_path: Path) -> None:
    out, _ = command("--help", folder=tmp_path)
    assert out.startswith("Trains a MuZero-style agent.")
    assert "  experiment      2048, 2048_rules, antichess, atari_100k, " in out
    assert "schema" not in out
    out, _ = command("--cfg", "job", "--package", "targets", folder=tmp_path)
    assert "discount: 0.95" in out
    assert not list(tmp_path.iterdir())


@pytest.fixture
def run(tmp_path: Path) -> Path:
    save_config(compose(), tmp_path)
    return tmp_path


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (
            ["learner.learning_rat=1"],
            r"no setting named 'learner\.learning_rat'; did you mean learner\.learning_rate\?",
        ),
        (["resume=nowhere"], "nowhere is not a run directory"),
        (["resume="], "resume= names no run"),
        (["resume={run}", "network.num_blocks=3"], r"network\.num_blocks cannot change"),
        (["resume={run}", "env=atari"], "env cannot change"),
        (["resume={run}", "runtime.num_workers=2"], "does not apply .* runtime.kind=local"),
        (["experiment=mine.yml"], "-cd my_conf experiment=mine$"),
        (["resume={run}", "run_dir=x"], "omit run_dir="),
        (["-m", "resume={run}", "seed=1,2"], "cannot be part of a sweep"),
        (["resume=a(b"], r"a\(b is not a run directory"),
        (["--experimental-rerun=x"], "pickle"),
        (["run_dir={run}/config.yaml/new"], "config.yaml cannot be written to; .* run_dir="),
    ],
)
def test_invalid_arguments_are_rejected_before_hydra_starts(
    run: Path, arguments: list[str], message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        prepare_arguments([argument.format(run=run) for argument in arguments])


def test_unwritable_directory_is_rejected(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    prepare_arguments(["seed=1"])
    monkeypatch.setattr(os, "access", lambda *_: False)  # so that the test also works as root
    with pytest.raises(ValueError, match=f"{tmp_path} cannot be written to"):
        prepare_arguments(["seed=1"])
    prepare_arguments(["--cfg", "job"])  # makes no folder


def test_arguments_are_translated_for_hydra(run: Path) -> None:
    arguments = ["env=gym", "env.kwargs.a=1", "run_dir=x", "--cfg", "job", "+b=1", f"resume={run}"]
    assert prepare_arguments(arguments[:-1]) == [
        "env=gym",
        "++env.kwargs.a=1",
        "hydra.run.dir='x'",
        "--cfg",
        "job",
        "+b=1",
    ]
    assert prepare_arguments(arguments[-1:]) == [f"resume='{run}'"]
    assert prepare_arguments(["resume=null"]) == ["resume=null"]


def test_option_name_may_be_a_number() -> None:
    """Hydra parses `env=2048` as a number and rejects it; numeric settings must stay numbers."""
    arguments = ["env=2048", "experiment=2048,backgammon", "seed=2048", "network=mlp"]
    assert prepare_arguments(arguments) == [
        "env='2048'",
        "experiment='2048',backgammon",
        "seed=2048",
        "network=mlp",
    ]
    assert compose(["experiment=2048"]).env.name == "2048"


def test_ctrl_c_during_class_creation_is_not_a_runtime_error() -> None:
    code = """
import os, signal
from muzero.cli.command import reporting_errors
from muzero.host.interrupt import exit_on_interrupt
signal.signal(signal.SIGINT, signal.default_int_handler)  # a job in the background ignores it
class Field:
    def __set_name__(self, owner, name):
        os.kill(os.getpid(), signal.SIGINT)
with reporting_errors(), exit_on_interrupt():
    class Settings:
        size = Field()
"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (130, "stopped\n")


def test_ctrl_c_while_hydra_parses_the_overrides_is_not_an_unreadable_file(tmp_path: Path) -> None:
    code = """
import signal, sys
from omegaconf.errors import OmegaConfBaseException
from muzero.cli.command import reporting_errors
from muzero.cli.hydra_main import hydra_main
from muzero.config import sources
signal.signal(signal.SIGINT, signal.default_int_handler)  # a job in the background ignores it
load = sources._loaded
def interrupted(text):
    frame = sys._getframe()
    while frame and frame.f_code.co_name != "parse_overrides":
        frame = frame.f_back
    try:
        if frame:
            signal.raise_signal(signal.SIGINT)
    except KeyboardInterrupt:
        raise OmegaConfBaseException("failed while cleaning up")
    return load(text)
sources._loaded = interrupted
with reporting_errors():
    hydra_main(print, ["seed=1"])
"""
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True
    )
    assert (done.returncode, done.stderr) == (130, "stopped\n")


@pytest.mark.parametrize(
    "seconds", [1.0, *(pytest.param(s, marks=pytest.mark.slow) for s in (0.1, 2.5))]
)
def test_ctrl_c_before_training_ends_with_one_line(tmp_path: Path, seconds: float) -> None:
    """SIGINT goes to the process group, as from a terminal, once the command has started."""
    # A job in the background ignores Ctrl-C.
    restore_handler = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler)"
    command = (
        f"{restore_handler}; from muzero.cli.train_entry import main; "
        "print('begins', flush=True); main()"
    )
    process = subprocess.Popen(
        [sys.executable, "-c", command, "logger.tensorboard=false", "learner.num_steps=9000"],
        cwd=tmp_path,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )
    assert process.stdout is not None and process.stdout.readline() == "begins\n"
    time.sleep(seconds)
    os.killpg(process.pid, signal.SIGINT)
    _, err = process.communicate(timeout=60)
    assert err == "stopped\n"
    assert process.returncode == 130
    # For a few milliseconds Hydra has created the directory but nothing can remove it yet; it is
    # then empty.
    assert not [path for path in tmp_path.rglob("*") if not path.is_dir()]
