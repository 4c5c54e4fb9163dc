"""The transformed tower computes what its modules do."""

import pytest
import torch

from muzero.accel.inference.toom_cook_tower import ToomCookTower, suits_transform
from muzero.layouts.board.network import Tower
from muzero.network import NetworkSpec
from muzero.network.towers import Towers


def make_tower(shape, channels=32, blocks=2):
    spec = NetworkSpec(observation_shape=shape, num_actions=4)
    towers = Towers(
        spec=spec,
        num_channels=channels,
        downsample=1,
        head_channels=4,
        head_hidden_size=8,
        norm="none",
    )
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        return Tower(towers, blocks, 5).requires_grad_(False)


@pytest.mark.parametrize(
    ("shape", "channels", "blocks"),
    [((4, 3, 3), 32, 0), ((5, 6, 7), 40, 2), ((70, 8, 8), 32, 1), ((9, 9, 9), 48, 6)],
)
def test_outputs_follow_the_written_weights(shape, channels, blocks):
    tower = make_tower(shape, channels, blocks)
    fast = ToomCookTower(tower)
    rng = torch.Generator().manual_seed(0)
    for weight in tower.parameters():
        weight += 0.03 * torch.randn(weight.shape, generator=rng)
    fast.write()

    planes = torch.rand(25, *shape, generator=rng).round()  # the second group has one board
    torch.testing.assert_close(fast(planes), tower(planes), atol=5e-4, rtol=0.0)
    assert torch.equal(fast(planes)[0][7], fast(planes[7:8])[0][0])


def test_nan_reaches_only_the_outputs_of_its_board():
    planes = torch.ones(3, 4, 5, 5)
    planes[1, 0, 2, 2] = torch.nan
    _, outputs = ToomCookTower(make_tower((4, 5, 5)))(planes)
    assert outputs.isnan().any(1).tolist() == [False, True, False]


def test_large_boards_and_narrow_towers_are_left_to_the_direct_kernel():
    assert suits_transform(make_tower((4, 9, 9)))
    assert not suits_transform(make_tower((4, 10, 9)))
    assert not suits_transform(make_tower((4, 9, 9), channels=8))
