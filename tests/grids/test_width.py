"""The width that a new run gives the network of a grid."""

import pytest

from muzero.layouts import Layout
from muzero.layouts.grid.layout import Grid
from muzero.layouts.registry import network_layout
from tests.train.layouts import resolved

TILES = "env=gym env.id=tests.grids.games:GridTiles-v0"


@pytest.mark.parametrize(
    ("task", "settings", "channels"),
    [
        (TILES, "", 32),
        (TILES, "network.num_channels=16", 16),
        (TILES, "network.size=medium", 48),
        (f"{TILES} env.kwargs.side=5", "", 16),
        (f"{TILES} env.kwargs.num_kinds=3", "", 16),
    ],
)
def test_small_grids_with_many_kinds_of_objects_get_more_channels(task, settings, channels):
    config = resolved(task, f"algorithm=muzero {settings}")
    assert network_layout(config.network, Layout) is Grid
    assert config.network.num_channels == channels
