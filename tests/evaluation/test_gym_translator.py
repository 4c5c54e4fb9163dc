"""The Gymnasium adapter of a loaded agent rejects invalid positions."""

from typing import Any

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces
from gymnasium.envs.registration import EnvSpec

from muzero.config.environments import GymConfig
from muzero.evaluation.gym_translator import GymTranslator


class ImageEnv(gymnasium.Env[Any, Any]):
    """Only declares its spaces; it is never stepped."""

    observation_space = spaces.Box(0, 255, (12, 12, 3), np.uint8)
    action_space = spaces.Discrete(2)


@pytest.fixture
def duel(monkeypatch: pytest.MonkeyPatch) -> GymTranslator:
    monkeypatch.setitem(gymnasium.registry, "Duel-v0", EnvSpec("Duel-v0", ImageEnv))
    return GymTranslator(GymConfig(id="Duel-v0", name="duel", num_players=2, turn_order="repeated"))


IMAGES = np.zeros((3, 12, 12, 3), np.uint8)


def test_to_play_of_a_batch_sets_the_player_plane(duel: GymTranslator) -> None:
    observation = duel.positions(IMAGES, to_play=[0, 1, 0]).observation
    assert observation[:, -1].max(axis=(1, 2)).tolist() == [0, 255, 0]


@pytest.mark.parametrize("to_play", [[0], [0, 2, 0], [0, -1, 0], [0, 1, 0, 1]])
def test_invalid_to_play_of_a_batch_is_rejected(duel: GymTranslator, to_play: list[int]) -> None:
    with pytest.raises(ValueError, match=r"must have the player to move, 0 or 1, for each pos"):
        duel.positions(IMAGES, to_play)


def test_to_play_of_a_single_position_is_validated(duel: GymTranslator) -> None:
    assert duel.position(IMAGES[0], {"to_play": 1}).observation.shape == (1, 4, 12, 12)
    with pytest.raises(ValueError, match=r'Duel-v0: info\["to_play"\]=2 must be 0 or 1'):
        duel.position(IMAGES[0], {"to_play": 2})


def test_single_position_is_rejected_as_a_batch(duel: GymTranslator) -> None:
    with pytest.raises(
        ValueError, match=r"; wrap a single observation in a list, or pass it to agent.choose$"
    ):
        duel.positions(IMAGES[0], to_play=[0])
