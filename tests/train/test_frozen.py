"""`muzero/frozen/` holds only models that a run has to ask for."""

from pathlib import Path

import pytest
import yaml

from muzero.config.networks import FRAMES_SETTINGS
from muzero.network.models import MODELS
from muzero.runtime.assembly.components import Builder
from tests.train.test_boards import resolved

CONF = Path(__file__).resolve().parents[2] / "conf"


def is_frozen(part) -> bool:
    return part.__module__.startswith("muzero.frozen.")


def frozen_layers(command: str) -> set[str]:
    network = Builder.of(resolved(command)).network()
    return {type(layer).__name__ for layer in network.modules() if is_frozen(type(layer))}


def test_the_frozen_models_are_those_that_predict_frames():
    frozen = {model.name for model in MODELS if is_frozen(model.build)}
    assert frozen == {model.name for model in MODELS if model.transition == "frames"}
    assert frozen == {"FrameModel", "BoardModel"}


def test_only_presets_that_a_user_names_select_frames():
    """Automatic choices use the files of every group but `experiment`, and the plain networks."""

    def selects_frames(node) -> bool:
        if not isinstance(node, dict):
            return False
        has_width = any(node.get(name.removeprefix("network.")) for name in FRAMES_SETTINGS)
        is_named = node.get("transition") == "frames"
        return has_width or is_named or any(map(selects_frames, node.values()))

    texts = {path: path.read_text(encoding="utf-8") for path in CONF.rglob("*.yaml")}
    found = {path for path, text in texts.items() if selects_frames(yaml.safe_load(text))}
    assert {path.parent.name for path in found} - {"experiment"} == {"network"}

    presets = {path.stem for path in found if path.parent.name == "network"}
    users = {path for path, text in texts.items() if any(f": {x}\n" in text for x in presets)}
    assert {path.parent.name for path in users} <= {"experiment", "network"}
    for path in (CONF.parent / "muzero").rglob("*.py"):
        assert not any(f'"{name}"' in path.read_text(encoding="utf-8") for name in presets), path


@pytest.mark.medium
@pytest.mark.parametrize("algorithm", ["", "algorithm=latent"])
@pytest.mark.parametrize("game", ["2048", "othello"])
def test_the_games_of_the_frozen_layers_do_not_get_them(game, algorithm):
    assert not frozen_layers(f"env=open_spiel env.game={game} {algorithm}")


@pytest.mark.medium
def test_a_command_that_names_frames_gets_them():
    command = "env=open_spiel env.game=tic_tac_toe network=resnet network.transition=frames"
    assert "BoardModel" in frozen_layers(command)
