"""The examples that extend the default algorithm are short, documented and correct."""

import ast
import math
import re
import runpy
from types import SimpleNamespace

import pytest
import torch

from muzero.network import TowerShape
from tests.examples.test_examples import FOLDER, SMALL, run

EXAMPLES = ("transformer_tower.py", "opponent_reply.py")
OURS = ("self", "shape", "spec", "unrolled", "inputs", "network", "run", "muzero")
"""The variables through which the examples reach the trainer."""


@pytest.mark.parametrize("name", EXAMPLES)
def test_example_has_fewer_than_60_lines(name):
    assert len((FOLDER / name).read_text(encoding="utf-8").splitlines()) < 60


def used_names(source):
    """Returns what a program imports from the trainer, and the attributes that it reads there."""
    nodes = list(ast.walk(ast.parse(source)))
    imports = [x for x in nodes if isinstance(x, ast.ImportFrom) and "muzero" in x.module]
    names = {x.module for x in imports} | {each.name for x in imports for each in x.names}
    attributes = [x for x in nodes if isinstance(x, ast.Attribute) and ast.unparse(x.value) in OURS]
    own = {x.attr for x in attributes if isinstance(x.ctx, ast.Store)}
    return names | {x.attr for x in attributes} - own


@pytest.mark.parametrize("name", EXAMPLES)
def test_example_uses_only_documented_names(name):
    pages = [FOLDER.parent / "docs" / page for page in ("extending.md", "agents.md")]
    code = " ".join(re.findall(r"`+([^`]+)`+", "".join(x.read_text("utf-8") for x in pages)))
    names = used_names((FOLDER / name).read_text(encoding="utf-8"))
    assert {"LayoutNetwork", "tower_shape", "num_tokens"} <= names
    assert [each for each in names if not re.search(rf"\b{re.escape(each)}\b", code)] == []


def test_reply_counts_only_the_searched_moves_of_the_opponent():
    loss = runpy.run_path(str(FOLDER / "opponent_reply.py"))["PredictReply"]
    loss = loss(TowerShape(num_tokens=2, num_inputs=1, num_outputs=4), num_actions=2, weight=1.0)
    loss.head[-1].bias.data = torch.tensor([0.25, 0.75]).log()
    # The opponent replies; the same player moves again; the game has ended.
    inputs = SimpleNamespace(
        policy=torch.tensor([[[0.0, 1.0]] * 3, [[1.0, 0.0], [1.0, 0.0], [0.0, 0.0]]]),
        policy_mask=torch.tensor([[1.0, 1.0, 1.0], [1.0, 1.0, 0.0]]),
        turn=torch.tensor([[0.0, 1.0, 0.0]]),
    )
    each, mask = loss(None, SimpleNamespace(features=torch.rand(2, 3, 2, 4)), inputs)
    assert mask.tolist() == [[1.0, 0.0, 0.0]]
    assert each[0, 0].item() == pytest.approx(math.log(4.0))


@pytest.mark.medium
def test_transformer_tower_trains(tmp_path):
    few = ("learner.num_steps=4", "evaluation.games=0", "run_dir=run")
    run("transformer_tower.py", *SMALL, *few, folder=tmp_path)
    assert "TransformerNetwork with" in (tmp_path / "run" / "train.log").read_text("utf-8")


@pytest.mark.medium
def test_reply_loss_falls(tmp_path):
    few = ("learner.num_steps=80", "evaluation.games=0", "env.game=tic_tac_toe")
    # The loss is that of one batch, so a small one would decide by chance.
    printed = run("opponent_reply.py", *SMALL, *few, "learner.batch_size=64", folder=tmp_path)
    first, last = map(float, re.findall(r"\d+\.\d+", printed.splitlines()[-1]))
    assert last < first - 0.05
