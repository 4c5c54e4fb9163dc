"""A network class from outside the package, from training to a loaded agent."""

import subprocess
import sys

import pytest
import torch

import muzero
from muzero.cli.command import shows_traceback
from muzero.config.downloaded import ALLOW_VARIABLE, MARKER
from muzero.config.networks import CustomNetworkConfig
from muzero.config.store import load_config
from muzero.network import NetworkSpec, make_network
from muzero.runtime.child import Failure
from muzero.runtime.players import open_checkpoint
from tests.extending.networks import IN_PROCESS, TINY, Encoded, Plain
from tests.typed import type_command

MODULE = "tests.extending.networks"
SPEC = NetworkSpec(observation_shape=(3,), num_actions=2)


def weights(run):
    return open_checkpoint(run.folder).tensors("acting")


@pytest.mark.medium
def test_class_trains_resumes_exports_and_loads(tmp_path):
    settings = (*IN_PROCESS, "network.kwargs.width=5", "learner.schedule=constant")
    settings = (*settings, "reanalyze.fresh_fraction=0.5")
    whole = muzero.train(*settings, f"run_dir={tmp_path / 'a'}", network=Encoded)
    assert load_config(whole.folder).network.target == f"{MODULE}:Encoded"
    assert weights(whole)["encoder.1.weight"].shape[0] == 5

    half = muzero.train(*settings, "learner.num_steps=2", f"run_dir={tmp_path}/b", network=Encoded)
    before = weights(half)["encoder.1.weight"].clone()
    with pytest.raises(ValueError, match="cannot change"):
        muzero.train(f"resume={half.folder}", network=Plain)
    resumed = muzero.train(f"resume={half.folder}", "learner.num_steps=4")
    torch.testing.assert_close(weights(resumed), weights(whole), atol=0, rtol=0)
    assert not torch.equal(weights(resumed)["encoder.1.weight"], before)

    type_command("muzero-export", f"run={whole.folder}", "to=agent", folder=tmp_path)
    original, exported = whole.agent(), muzero.load_agent(tmp_path / "agent")
    position = exported.make_env().reset()
    assert exported.choose(*position).value == original.choose(*position).value


def test_downloaded_agent_imports_its_network_only_with_consent(tmp_path, monkeypatch):
    run = muzero.train(*IN_PROCESS, f"run_dir={tmp_path / 'run'}", network=Plain)
    config = run.folder / "config.yaml"
    config.write_text(config.read_text().replace(MODULE, "authors_nets"))
    (run.folder / MARKER).touch()
    (tmp_path / "authors_nets.py").write_text(f"from {MODULE} import Plain\n")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delenv(ALLOW_VARIABLE, raising=False)
    with pytest.raises(ValueError, match=f"export {ALLOW_VARIABLE}=authors_nets$"):
        muzero.load_agent(run.folder)
    assert "authors_nets" not in sys.modules
    monkeypatch.setenv(ALLOW_VARIABLE, "authors_nets")
    muzero.load_agent(run.folder)
    assert sys.modules.pop("authors_nets")

    config.write_text(config.read_text().replace("authors_nets:Plain", "authors_nets:Encoded"))
    (tmp_path / "authors_nets.py").write_text(f"from {MODULE} import Encoded\n")
    with pytest.raises(ValueError, match="The class or the environment has changed"):
        muzero.load_agent(run.folder)
    del sys.modules["authors_nets"]


def test_command_reports_failed_checks(tmp_path):
    command = ("muzero-train", *IN_PROCESS, "network=custom", f"network.target={MODULE}:WrongShape")
    printed = type_command(*command, folder=tmp_path, status=2)
    assert "policy logits of predict: got shape" in printed.err


def test_value_error_in_user_code_keeps_its_traceback():
    network = make_network(CustomNetworkConfig(target=f"{MODULE}:Raising"), SPEC, 0)
    with pytest.raises(ValueError, match="a fault") as in_user_code:
        muzero.check_network(network)
    assert shows_traceback(in_user_code.value)
    assert not Failure.of(in_user_code.value).is_user_error
    with pytest.raises(ValueError, match="has no") as wrong_setting:
        make_network(CustomNetworkConfig(target=f"{MODULE}:Missing"), SPEC, 0)
    assert not shows_traceback(wrong_setting.value)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"target": "Plain"}, "form module:name"),
        ({"target": "no_such_nets:Net"}, "cannot import no_such_nets"),
        ({"target": f"{MODULE}:Missing"}, "has no Missing"),
        ({"target": "__main__:Missing"}, "Define Missing again"),
        ({"target": "__local__:Net_0"}, "local definition"),
        ({"target": "torch.nn:Linear"}, "must be a subclass"),
        ({"target": "muzero.network:MuZeroNetwork"}, "must define predict, represent, step"),
        ({"target": f"{MODULE}:Plain", "kwargs": {"depth": 2}}, "does not accept.*depth"),
        ({"target": f"{MODULE}:Plain", "transition": "codes"}, "support network.transition=codes"),
    ],
)
def test_bad_target_is_explained(options, message):
    with pytest.raises(ValueError, match=message):
        make_network(CustomNetworkConfig(**options), SPEC, 0)


def test_train_rejects_an_instance_and_a_second_network():
    with pytest.raises(ValueError, match="not an instance"):
        muzero.train(network=torch.nn.Identity())
    with pytest.raises(ValueError, match="give only one"):
        muzero.train("network=resnet", network=Plain)


SCRIPT = f"""
import muzero
from {MODULE} import Plain

class Mine(Plain):
    pass

print("started")
run = muzero.train(*{TINY}, "runtime.overlap=true", "run_dir=run", network=Mine)
agent = run.agent()
print(agent.choose(*agent.make_env().reset()).action)
"""


@pytest.mark.slow
def test_class_of_a_script_without_main_guard_reaches_the_selfplay_process(tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT)
    done = subprocess.run(
        [sys.executable, "script.py"], cwd=tmp_path, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout.count("started") == 1
    assert load_config(tmp_path / "run").network.target == "__main__:Mine"
