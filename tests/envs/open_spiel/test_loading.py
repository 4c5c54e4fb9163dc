"""What random games show about an OpenSpiel game."""

import pyspiel

from muzero.envs.open_spiel.loading import probe


def test_game_is_probed_once_for_each_set_of_parameters():
    def probed(columns):
        return probe(pyspiel.load_game("dots_and_boxes", {"num_rows": 1, "num_cols": columns}))

    assert not probed(1).repeats_turns  # the only box ends the game
    assert probed(2).repeats_turns
    assert probed(2) is probed(2)
