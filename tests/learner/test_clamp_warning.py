"""The warning about targets outside the support."""

from dataclasses import replace

import pytest

from muzero.learner.losses.prediction_metrics import ClampWarning
from muzero.network import make_network
from tests.learner.small import FLAT, MLP


@pytest.mark.parametrize(
    ("num_players", "bounds", "warned"),
    [
        (2, (-2.0, 2.0), ["reward"]),
        (2, (-3.0, 2.0), ["value", "reward"]),
        (2, None, ["value", "reward"]),
        (1, (-2.0, 2.0), ["value", "reward"]),
    ],
)
def test_warns_once_unless_values_only_exceed_a_win(caplog, num_players, bounds, warned):
    spec = replace(FLAT, num_players=num_players, has_turn_head=False, return_bounds=bounds)
    warning = ClampWarning(make_network(MLP, spec, 0))
    for _ in range(2):
        warning.check({"value_clamped_fraction": 0.5, "reward_clamped_fraction": 0.5})
    assert [record.args[1] for record in caplog.records] == warned
