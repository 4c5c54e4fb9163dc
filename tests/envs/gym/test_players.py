"""A game that names its player in another way gets the remedy, and is not taken for a puzzle."""

import pytest
from gymnasium.spaces import Dict, Discrete

from muzero.envs.registry import describe_env
from tests.envs.scripted_envs import Scripted, TwoPlayers, made


def naming(place, name, value=lambda count: count % 2, first_info=None):
    class Named(Scripted):
        def reset(self, **kwargs):
            observation, _ = super().reset(**kwargs)
            return observation, self.tell() | (first_info or {})

        def step(self, action):
            *result, _ = super().step(action)
            return *result, self.tell()

        def tell(self):
            if place == "info":
                return {name: value(self.count)}
            setattr(self, name, value(self.count))
            return {}

    return made(Named)


@pytest.mark.parametrize(
    ("place", "name", "value"),
    [
        ("self", "current_player_num", lambda count: count % 2),
        ("self", "_current_player", lambda count: 1 + count // 2 % 3),
        ("self", "player", lambda count: (-1) ** count),
        ("self", "turn", lambda count: "XO"[count % 2]),
        ("info", "current_player", lambda count: count % 2),
    ],
)
def test_player_in_another_place_is_rejected(place, name, value):
    with pytest.raises(ValueError, match=rf'{place}\W+{name}.* only from info\["to_play"\]'):
        describe_env(naming(place, name, value))


def test_player_in_the_observation_is_rejected():
    class Entry(Scripted):
        def __init__(self):
            super().__init__(space=Dict(to_play=Discrete(2, start=1)))

        def observation(self):
            return {"to_play": 1 + self.count % 2}

    with pytest.raises(ValueError, match=r'observation\["to_play"\] changes'):
        describe_env(made(Entry))


@pytest.mark.parametrize(
    "arguments",
    [
        ("turn", lambda count: count),
        ("player", lambda count: count // 2 % 2),
        ("current_player", lambda count: int(count == 6)),
        ("current_player", lambda count: count % 2, {"to_play": 0}),
    ],
    ids=["counter", "position", "built-in opponent", "declared"],
)
def test_single_player_task_is_accepted(arguments):
    assert describe_env(naming("self", *arguments)).num_players == 1


@pytest.mark.parametrize("pattern", [(1, 2), (1, -1), (0, 1, 2)])
def test_other_player_numbers_get_the_remedy(pattern):
    with pytest.raises(ValueError, match=r"must be 0 or 1.*three or more.*PettingZoo"):
        describe_env(made(TwoPlayers, kwargs={"pattern": pattern}))
