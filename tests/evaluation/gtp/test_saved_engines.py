"""A saved config must not make `muzero-evaluate` run a command."""

import shutil

import yaml

from muzero.cli.evaluate.command import EvaluateArguments, evaluate
from muzero.storage.runs import run_folder


def test_evaluate_does_not_start_an_engine_from_a_saved_config(tmp_path, capsys):
    agent, witness = tmp_path / "clone", tmp_path / "started"
    shutil.copytree(run_folder("builtin:connect_four"), agent)
    settings = yaml.safe_load((agent / "config.yaml").read_text())
    settings["evaluation"]["opponents"] = [f"gtp:touch {witness}"]
    (agent / "config.yaml").write_text(yaml.safe_dump(settings))
    evaluate(EvaluateArguments(run=str(agent), games=2, simulations=0), [])
    output = capsys.readouterr().out
    assert "Skipping the saved opponent" in output and "against random" in output
    assert not witness.exists()
