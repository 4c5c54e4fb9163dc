"""A resume compares `config.yaml` with its checkpoint, and may change the runtime."""

import shlex
import subprocess
from dataclasses import asdict, replace

import pytest

from muzero.checkpoint import CheckpointManager
from muzero.config.compose import compose
from muzero.config.store import history, load_config, save_changes, save_config
from muzero.train.dry_run import DryRun
from muzero.train.preparation import checkpoint_to_resume

COMMAND = ("env=gym", "env.id=games:A-v0", "runtime=ray", "runtime.num_workers=3", "debug=smoke")


@pytest.fixture
def run(tmp_path):
    config = compose(list(COMMAND))
    config.env.interface = '{"a": 1}'
    save_config(config, tmp_path, header=shlex.join(["muzero-train", *COMMAND]))
    parts = {"config": asdict(config), "learner": {}}
    CheckpointManager(tmp_path / "checkpoints").save(7, parts)
    return tmp_path


def edit(run, old: str, new: str) -> None:
    path = run / "config.yaml"
    head, _, body = path.read_text().partition("\n")
    assert old in body
    path.write_text(f"{head}\n{body.replace(old, new, 1)}")


def test_unchanged_run_reports_nothing(run, caplog):
    assert checkpoint_to_resume(run).step == 7
    assert not caplog.records


def test_every_difference_is_reported(run, caplog):
    edit(run, "seed: 0", "seed: 8")
    edit(run, "  min_size: 64\n", "")
    edit(run, "id: games:A-v0", "id: moved.games:A-v0")
    checkpoint_to_resume(run)
    for change in ("seed: 0 -> 8", "replay.min_size: 64 -> ", "env.id: games:A-v0 -> moved"):
        assert change in caplog.text


@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("env.id", "id: games:A", "id: games:B"),
        ("env.interface", '"a": 1', '"a": 3'),
        ("data.offline", "offline: false", "offline: true"),
    ],
)
def test_changed_fixed_setting_is_an_error_whose_remedy_works(run, name, old, new):
    edit(run, old, new)
    with pytest.raises(ValueError, match=f"{name} cannot change") as raised:
        DryRun().show(replace(load_config(run), resume=str(run)))
    subprocess.run(shlex.split(str(raised.value).rpartition("with: ")[2]), check=True)
    assert checkpoint_to_resume(run).step == 7


def test_revision_after_the_checkpoint_is_reported_and_accepted(run, caplog):
    config = load_config(run)
    config.env.interface, config.search.revisit_cost = "{}", 0.25
    save_changes(config, run, 9)
    checkpoint_to_resume(run)
    assert "env.interface" in caplog.text and "search.revisit_cost" in caplog.text


def test_runtime_changes_in_both_directions(run):
    local = load_config(run, ["runtime=local"])
    assert (local.runtime.kind, local.runtime.log_interval) == ("local", 5)
    save_changes(local, run, 7)
    with pytest.raises(ValueError, match="or add runtime=ray"):
        load_config(run, ["runtime.num_workers=2"])
    save_changes(load_config(run, ["runtime.num_workers=2", "runtime=ray"]), run, 7)
    assert history(run)[-1].endswith("runtime.kind: local -> ray, runtime.num_workers: auto -> 2")
    with pytest.raises(ValueError, match="runtime=local or runtime=ray"):
        load_config(run, ["runtime=cloud"])


@pytest.mark.parametrize("overrides", [["env=tictactoe"], ["runtime=local", "reanalyze=on"]])
def test_suggested_new_run_drops_the_settings_of_a_replaced_section(run, overrides):
    with pytest.raises(ValueError, match="new run: ") as raised:
        load_config(run, overrides)
    _, *settings = shlex.split(str(raised.value).partition("new run: ")[2])
    config = compose(settings)
    assert "tictactoe" in config.env.name or config.runtime.kind == "local"
