"""Runs saved by release 7aa07f9, one for each family of models, open and resume.

Each stopped at learner step 10. The first line of its `config.yaml` is the command that made it.
"""

import json
import math
from pathlib import Path

import pytest
import torch

import muzero
from muzero.config.store import load_config
from muzero.metrics import read_rows
from muzero.runtime.assembly.components import Builder
from tests.promises.archives import unpack
from tests.promises.outputs import outputs

CLASSES = {
    "resnet": "ResNetNetwork",
    "chance_mlp": "StochasticMLP",
    "chance_resnet": "StochasticResNet",
    "value_prefix": "ValuePrefixResNet",
    "frames": "FrameModel",
    "board_rays": "BoardModel",
    "board_regions": "BoardModel",
    "memory": "EncoderNetwork",
}


@pytest.fixture
def runs(tmp_path: Path) -> Path:
    return unpack("format_1_7aa07f9.tar.xz", tmp_path)


@pytest.mark.parametrize("name", CLASSES)
def test_network_computes_what_it_did(runs: Path, name: str) -> None:
    network = Builder.of(load_config(runs / name)).network()
    assert type(network).__name__ == CLASSES[name]
    # A decoded value is a float32 sum over the support, whose order depends on the CPU. The
    # distributions that it is decoded from are compared too.
    resolution = {"agent_value": max(torch.finfo().eps * network.value_support.max, 1e-5)}
    found, recorded = outputs(runs / name), json.loads((runs / "outputs.json").read_text())[name]
    for key, values in recorded.items():
        assert found[key] == pytest.approx(values, rel=1e-4, abs=resolution.get(key, 1e-5)), key


@pytest.mark.parametrize("name", CLASSES)
def test_run_resumes_with_its_loss_terms(runs: Path, name: str) -> None:
    before = read_rows(runs / name / "metrics.jsonl")
    muzero.train(f"resume={runs / name}", "learner.num_steps=15")
    *kept, added = read_rows(runs / name / "metrics.jsonl")
    assert kept == before and added["learner_step"] == 15
    assert added["learner/skipped_steps"] == 0
    terms = {key for row in before for key in row if "loss" in key}
    assert terms == {key for key in added if "loss" in key}
    assert all(math.isfinite(added[key]) for key in terms)
