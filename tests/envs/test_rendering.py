"""Rendering environments."""

import os
from typing import Any

import gymnasium
import numpy as np
import pytest

from muzero.envs.registry import make_spec
from muzero.envs.rendering import Stage, make_stage
from tests.envs.scripted_envs import Scripted, made


class Undrawn(Scripted):
    """An environment whose renderer has no display."""

    metadata = {"render_modes": ["human", "rgb_array"]}  # noqa: RUF012
    asked = 0

    def __init__(self, render_mode: str | None = None) -> None:
        super().__init__(observation=np.zeros(3, np.float32))
        self.render_mode = render_mode

    def render(self) -> Any:
        Undrawn.asked += 1
        raise OSError("no display")


def stage_of(kind: type[Undrawn], **kwargs: Any) -> Stage:
    config = made(kind, kwargs=kwargs)
    return make_stage(config, make_spec(config))


def test_failing_renderer_is_called_only_once() -> None:
    """MuJoCo's renderer crashes the process on a second attempt without a display."""
    for _ in range(3):
        stage = stage_of(Undrawn)
        with pytest.raises(RuntimeError, match=r"^no display$"):
            stage.reset(0)
        stage.close()
    assert Undrawn.asked == 1


def test_mujoco_defaults_to_egl_without_a_display(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    class Mujoco(Undrawn):
        def render(self) -> Any:
            raise RuntimeError("an OpenGL library has not been loaded")

    class Chosen(Mujoco):
        pass

    monkeypatch.setattr("sys.platform", "linux")
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "MUJOCO_GL"):
        monkeypatch.setenv(name, "")  # so that it is restored afterwards
        monkeypatch.delenv(name)
    with pytest.raises(RuntimeError, match=r"loaded \(without a display .*MUJOCO_GL=egl or"):
        stage_of(Mujoco).reset(0)
    assert os.environ["MUJOCO_GL"] == "egl"
    monkeypatch.setenv("MUJOCO_GL", "osmesa")
    with pytest.raises(RuntimeError, match="loaded"):
        stage_of(Chosen).reset(0)
    assert os.environ["MUJOCO_GL"] == "osmesa"


def test_skipped_frames_are_not_rendered() -> None:
    class Counted(Undrawn):
        drawn = 0

        def render(self) -> Any:
            Counted.drawn += 1
            return np.zeros((2, 3, 3))

    stage = stage_of(Counted)
    stage.reset(0)
    assert stage.step(0, draws=False).picture == "" and Counted.drawn == 1
    assert np.shape(stage.step(0).picture) == (2, 3, 3)


@pytest.mark.parametrize("given", [None, "human"])
def test_image_is_rendered_regardless_of_the_training_render_mode(given: str | None) -> None:
    class DrawnIfAsked(Undrawn):
        def render(self) -> Any:
            return np.full((2, 3, 3), 7) if self.render_mode == "rgb_array" else None

    stage = stage_of(DrawnIfAsked, render_mode=given)
    assert np.asarray(stage.reset(0).picture).tolist() == np.full((2, 3, 3), 7).tolist()


def test_constructor_without_render_mode_only_loses_the_image() -> None:
    class Pictureless(Undrawn):
        def __init__(self) -> None:
            super().__init__()

    stage = stage_of(Pictureless)
    assert stage.reset(0).picture == "[0. 0. 0.]"
    assert "There is no image" in stage.remark and "'render_mode'" in stage.remark


def test_action_names_use_the_environments_indices() -> None:
    class Shop(Undrawn):
        def __init__(self) -> None:
            super().__init__()
            self.action_space = gymnasium.spaces.MultiDiscrete([4, 3, 3])

    class Moves(Undrawn):
        def __init__(self) -> None:
            super().__init__()
            self.action_space = gymnasium.spaces.Discrete(3, start=-1)

    assert stage_of(Shop).named(29) == "action 3 0 2"
    moves = stage_of(Moves)
    assert [moves.named(move) for move in range(3)] == ["action -1", "action 0", "action 1"]
