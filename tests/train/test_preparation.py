"""Checks that run before training starts."""

from pathlib import Path

import pytest

import muzero


@pytest.mark.parametrize(
    ("settings", "name"),
    [
        (["network.value_support_size=4"], "network.value_support_size"),
        (["network.hidden_sizes=[]"], "network.hidden_sizes"),
        (["network.transition=codes", "network.num_chance_codes=1"], "network.num_chance_codes"),
        (["network=resnet", "network.downsample=3"], "network.downsample"),
        (["network=resnet", "network.stem=lean"], "network.stem"),
        (["env=dots_and_boxes", "network.turn_head=false"], "network.turn_head"),
    ],
)
def test_invalid_network_is_rejected_before_the_runtime_is_built(
    settings: list[str], name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "muzero.runtime.launch.make_runtime", lambda *_: pytest.fail("training would start")
    )
    with pytest.raises(ValueError, match=name):
        muzero.train(*settings, f"run_dir={tmp_path / 'run'}")
    assert not (tmp_path / "run").exists()
