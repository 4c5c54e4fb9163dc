"""A setting that changes the choice of others is in one table, and is logged."""

import logging

import pytest

from muzero.config.couplings import COUPLINGS
from muzero.config.schema import Config
from muzero.config.store import config_groups
from muzero.config.suggest import setting_names
from tests.train.layouts import resolved

LONG = "runtime.minutes=300 runtime.cores=16"


def test_all_triggers_exist():
    known = {*setting_names(Config), *config_groups()}
    assert {name for each in COUPLINGS.values() for name in each.triggers} <= known


@pytest.mark.medium
@pytest.mark.parametrize(
    ("layout", "settings", "couplings"),
    [
        ("grid", "evaluation.num_simulations=200", ["evaluation_tree"]),
        ("grid", "selfplay.num_simulations=2", ["selfplay_tree"]),
        ("board", "search.num_simulations=30", ["evaluation_simulations"]),
        ("board", "learner.optimizer=adamw", ["optimizer"]),
        ("board", f"{LONG} runtime.overlap=true", ["local"]),
        ("board", f"{LONG} replay.capacity=90000 evaluation.interval=9", ["window", "evaluations"]),
        ("board", f"{LONG} evaluation=none", []),
        ("board", LONG, []),
    ],
)
def test_a_run_logs_the_couplings_that_apply(layout, settings, couplings, caplog):
    with caplog.at_level(logging.INFO, logger="muzero"):
        resolved(layout, settings)
    assert [name for name, each in COUPLINGS.items() if each.effect in caplog.text] == couplings
