"""Invalid league settings are rejected with advice."""

import pytest

from muzero.config.compose import compose
from muzero.config.validate import check

BOARD = ("experiment=tictactoe", "league=past")


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (["selfplay.reuse_subtree=true"], "set reuse_subtree to false"),
        (["runtime=ray", "runtime.inference=central"], r"set runtime\.inference to local"),
        (["league.player=../main"], "use only letters, digits, _ and -"),
        (["league.max_copy_steps=10"], r"at least league\.min_copy_steps, 1000"),
        (["league.self_play_fraction=0.9"], r"sum must be at most 1; lower one of them"),
        (["league.decay=0.8"], r"min_games is 8, which is never reached: .* stays below 5"),
        (["league.role=trainer"], "must be main, main_exploiter or league_exploiter"),
    ],
)
def test_invalid_league_settings_are_rejected(settings, message):
    with pytest.raises(ValueError, match=message):
        compose([*BOARD, *settings])
    if not settings[0].startswith("league.role"):
        compose([*BOARD, *settings, "league=off"])  # not checked if the league is off


def test_league_needs_two_players():
    config = compose(["experiment=cartpole", "league=past"])
    with pytest.raises(ValueError, match=r"one player, .* set league\.folder to null"):
        check(config, num_players=1)
