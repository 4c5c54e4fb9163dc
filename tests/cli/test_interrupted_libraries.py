"""Ctrl-C is reported as such, even where a library turns it into another error."""

import signal
import sys
from contextlib import suppress

import pytest
from omegaconf import DictConfig
from omegaconf.errors import OmegaConfBaseException

from muzero.cli import hydra_main, train_entry
from muzero.config import sources


@pytest.fixture
def ctrl_c_handler():
    before = signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job has none
    yield
    signal.signal(signal.SIGINT, before)


def interrupted(*arguments, **named):
    with suppress(KeyboardInterrupt):
        signal.raise_signal(signal.SIGINT)
    raise OmegaConfBaseException("'NoneType' object has no attribute '_invalidate_flags_cache'")


@pytest.mark.parametrize("options", [[], ["--dry-run"], ["--cfg", "job"]])
@pytest.mark.parametrize(
    ("owner", "name"),
    [(sources, "_loaded"), (DictConfig, "merge_with"), (hydra_main, "check_backbone")],
)
def test_error_after_ctrl_c_is_reported_as_a_stop(
    ctrl_c_handler, monkeypatch, tmp_path, capsys, owner, name, options
):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["muzero-train", "debug=smoke", *options])
    monkeypatch.setattr(owner, name, interrupted)
    with pytest.raises(SystemExit) as ended:
        train_entry.main()
    assert (ended.value.code, capsys.readouterr().err) == (130, "stopped\n")
    assert not [path for path in tmp_path.rglob("*") if not path.is_dir()]
