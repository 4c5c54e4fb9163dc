"""All shipped recipes as parameters of a test, each with the marks of what it needs."""

from importlib.util import find_spec

import pytest

from muzero.config.store import config_groups

_DM_CONTROL = [
    pytest.mark.skipif(find_spec("dm_control") is None, reason="needs the extra `dmcontrol`"),
]
_BOX2D = [pytest.mark.skipif(find_spec("Box2D") is None, reason="needs the extra `box2d`")]
_MARKS = {
    "bipedalwalker": _BOX2D,
    "lunarlander": _BOX2D,
    "lunarlander_10k": _BOX2D,
    "lunarlander_continuous": _BOX2D,
    "atari_100k_cpu": [pytest.mark.atari],
    "pong": [pytest.mark.atari],
    "boxing": [pytest.mark.atari],
    "dm_control": _DM_CONTROL,
    "dm_control_100k": _DM_CONTROL,
    "repeat_previous": [
        pytest.mark.skipif(find_spec("popgym") is None, reason="needs the extra `popgym`")
    ],
    "minatar": [
        pytest.mark.skipif(find_spec("minatar") is None, reason="needs the extra `minatar`")
    ],
}
RECIPES = [pytest.param(name, marks=_MARKS.get(name, [])) for name in config_groups()["experiment"]]
