"""Runs saved by the releases from 79ae70f on open and resume, for each family of models.

The first line of each `config.yaml` is the command that made the run.
"""

import importlib.util
import json
import math
import shutil
from pathlib import Path

import pytest

import muzero
from muzero.metrics import read_rows
from tests.promises.archives import unpack
from tests.promises.outputs import decisions

OF_3E454A0 = ["grid", "tiles", "table", "history", "dice_counts", "last_move"]
OF_45730A28 = ["sprites", "graph", "pooled", "sparse"]
"""These trained for hundreds of steps, so that their outputs depend on every head."""
OF_B1B35624 = ["gated_counts", "move_head", "latent_fallback", "sprite_patches"]
EXPORTED = "exported_dict_board"
"""An agent of b1b35624, without training state."""
NAMES = [
    "q_discrete",
    "q_continuous",
    "q_embedding_and_masks",
    pytest.param(
        "q_grid",
        marks=pytest.mark.skipif(not importlib.util.find_spec("minatar"), reason="needs minatar"),
    ),
    pytest.param("q_glimpse", marks=[pytest.mark.atari, pytest.mark.slow]),
    "board_changes",
    "board_counts",
    "seats",
    *OF_3E454A0,
    *OF_45730A28,
    *OF_B1B35624,
]


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Unpacks each release into its own directory, once, because that is slower than a test."""
    root = tmp_path_factory.mktemp("releases")
    for release in ("79ae70f", "3e454a0", "45730a28", "b1b35624"):
        unpack(f"format_1_{release}.tar.xz", root / release)
    return root


@pytest.fixture
def runs(unpacked: Path, tmp_path: Path, name: str) -> Path:
    if name == "history":
        pytest.importorskip("popgym")
    releases = dict.fromkeys(OF_3E454A0, "3e454a0") | dict.fromkeys(OF_45730A28, "45730a28")
    releases |= dict.fromkeys([*OF_B1B35624, EXPORTED], "b1b35624")
    source = unpacked / releases.get(name, "79ae70f")
    shutil.copytree(source / name, tmp_path / name, symlinks=True)
    shutil.copy(source / "outputs.json", tmp_path)
    return tmp_path


@pytest.mark.parametrize("name", [*NAMES, EXPORTED])
def test_agent_decides_as_it_did(runs: Path, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # The outputs were recorded on a CPU on which search.bfloat16=null means float32.
    monkeypatch.setattr("muzero.inference.precision.bfloat16_unit", lambda: None)
    found, recorded = decisions(runs / name), json.loads((runs / "outputs.json").read_text())[name]
    for key, values in recorded.items():
        assert found[key] == pytest.approx(values, rel=1e-3, abs=1e-5), key


@pytest.mark.parametrize("name", NAMES)
def test_run_resumes_with_its_data_and_loss_terms(runs: Path, name: str) -> None:
    before = read_rows(runs / name / "metrics.jsonl")
    # With learner.imagination_interval=4, the model's losses are next measured in step 20.
    steps = int(before[-1]["learner_step"]) + (15 if name == "history" else 5)
    settings = f"learner.num_steps={steps}", f"runtime.log_interval={steps}"
    muzero.train(f"resume={runs / name}", *settings)
    *kept, added = read_rows(runs / name / "metrics.jsonl")
    assert kept == before and added["learner_step"] == steps
    assert added["learner/skipped_steps"] == 0
    assert added["replay/size"] >= before[-1]["replay/size"]
    terms = {key for row in before for key in row if "loss" in key}
    assert terms == {key for key in added if "loss" in key}
    assert all(math.isfinite(added[key]) for key in terms)
