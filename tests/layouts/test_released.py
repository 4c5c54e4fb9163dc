"""The spec fields and the import paths of 45730a28 still work."""

from dataclasses import replace
from importlib import import_module

import numpy as np
import pytest

from muzero.envs import EnvSpec
from muzero.layouts.custom import CustomLayout
from muzero.layouts.sprites.layout import Sprites
from muzero.network import NetworkSpec


@pytest.mark.parametrize(
    "spec",
    [
        EnvSpec(name="task", frame_shape=(3,), frame_dtype=np.dtype(np.float32), num_actions=2),
        NetworkSpec(observation_shape=(3,), num_actions=2),
    ],
)
def test_a_layout_is_set_and_read_by_its_former_field(spec):
    sprites = Sprites.unknown()
    spec = replace(spec, sprites=sprites, grid=None)
    assert spec.sprites is spec.state_layout is spec.entities is sprites
    assert (spec.board, spec.counts, spec.grid, spec.table, spec.custom_layout) == (None,) * 5
    assert replace(spec, num_players=1).sprites is sprites
    assert replace(spec, sprites=None).state_layout is None
    assert replace(spec, custom_layout=CustomLayout(3)).custom_layout.size == 3


@pytest.mark.parametrize(
    ("module", "name"),
    [
        ("envs.sprites.tracker", "SpriteTracker"),
        ("envs.sprites.table", "Sprites"),
        ("envs.task.board", "Board"),
        ("envs.task.counts", "Counts"),
        ("envs.task.custom", "CustomLayout"),
        ("envs.task.grid", "Grid"),
        ("envs.task.table", "Table"),
        ("envs.task.tiles", "TiledGrid"),
        ("network.boards.counts", "CountNetwork"),
        ("network.boards.network", "BoardNetwork"),
        ("network.grids.network", "GridNetwork"),
        ("network.sprites.transition", "SpriteTransition"),
        ("network.tables.network", "TableNetwork"),
    ],
)
def test_a_former_module_has_the_moved_class(module, name):
    found = getattr(import_module(f"muzero.{module}"), name)
    assert found.__module__.startswith("muzero.layouts.")
    assert found is getattr(import_module(found.__module__), name)
