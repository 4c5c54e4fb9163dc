"""The returns of a two-player model that is not sure whether a move ends the game."""

import pytest
import torch

from tests.train.test_boards import TIC_TAC_TOE, builder


@pytest.mark.parametrize("command", [TIC_TAC_TOE, "env=open_spiel env.game=mancala"])
@pytest.mark.parametrize("chance", [0.25, 0.75, 1.0])
def test_each_possible_win_counts_only_if_the_game_goes_on(command, chance, monkeypatch):
    network = builder(command).network().eval()
    read = network.read
    wins = torch.tensor([[0.0, 1.0 - chance, chance]]).log()
    known = {"reward": wins, "value": wins.flip(1), "end": torch.tensor([chance]).logit()}
    monkeypatch.setattr(network, "read", lambda *position: read(*position)._replace(**known))

    latent = torch.zeros(1, *network.latent_shape)
    for depth in range(4):
        output = network.recurrent_inference(latent, torch.tensor([0]))
        latent = output.latent
        expected = pytest.approx(chance * (1.0 - chance) ** depth, abs=1e-6)
        assert network.reward_support.decode(output.reward_logits).item() == expected
        assert -network.value_support.decode(output.value_logits).item() == expected
