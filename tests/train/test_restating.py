"""A command that restates one of its resolved settings resolves to the same config."""

import pytest

from muzero.config.checks.single import settings
from muzero.config.compose import Composer
from muzero.envs.interface import FALLBACKS, NO_CHANCE, saved_interface
from muzero.envs.task.probe import Probe
from muzero.train.resolve import order
from muzero.train.resolve.command import as_overrides

TASKS = {
    "board": "env=open_spiel env.game=tic_tac_toe",
    "grid": "env=gym env.id=tests.grids.games:GridWalk-v0 replay.max_env_steps=5000",
    "table": "env=gym env.id=tests.tables.tasks:Pick-v0",
    "vector": "env=gym env.id=CartPole-v1 replay.max_env_steps=5000",
}
NOT_SETTINGS = ("run_dir", "resume", "env.interface", "network.kind")


def resolved(words):
    resolver = order.Resolver()
    config = resolver.adapt(Composer(words))
    config = resolver.complete(config)
    # These two say which choices were automatic: a run explains those, and may withdraw them.
    saved = saved_interface(config.env).items()
    interface = {name: value for name, value in saved if name not in (FALLBACKS, NO_CHANCE)}
    return {name: value for name, value, _ in settings(config)} | {"env.interface": interface}


def changes_by_restating(task, group_size, monkeypatch):
    probe = Probe()  # shared, since random play is seeded and takes most of the time
    monkeypatch.setattr(order, "Probe", lambda: probe)
    words = TASKS[task].split()
    values = resolved(words)
    names = [name for name in values if name not in NOT_SETTINGS]
    if values["search.revisit_cost"]:  # see `test_stated_cost_of_loops_is_unlimited`
        names.remove("search.revisit_cost")
    if values["search.switches_dynamics"]:  # explicit dynamics hold for the whole run
        names.remove("search.dynamics")

    changes = {}
    for first in range(0, len(names), group_size):
        restated = as_overrides({name: values[name] for name in names[first:][:group_size]})
        again = resolved([*words, *restated])
        if differing := [name for name in values if again.get(name) != values[name]]:
            changes[" ".join(restated)] = differing
    return changes


@pytest.mark.medium
@pytest.mark.parametrize("task", TASKS)
def test_restating_many_settings_changes_nothing(task, monkeypatch):
    assert changes_by_restating(task, 40, monkeypatch) == {}


@pytest.mark.slow
@pytest.mark.parametrize("task", TASKS)
def test_restating_each_setting_changes_nothing(task, monkeypatch):
    assert changes_by_restating(task, 1, monkeypatch) == {}


def test_stated_cost_of_loops_is_unlimited():
    """Self-play may turn the automatic cost off, which it must not do to an explicit one."""
    words = TASKS["grid"].split()
    automatic = resolved(words)
    stated = resolved([*words, f"search.revisit_cost={automatic['search.revisit_cost']}"])
    assert automatic["search.idle_reward"] == 0.0
    assert stated == automatic | {"search.idle_reward": None}


@pytest.mark.parametrize(
    ("task", "name", "value"),
    [
        ("table", "network.num_channels", 128),
        ("table", "learner.bfloat16", True),
        ("grid", "network.num_blocks", 5),
        ("grid", "targets.td_lambda", 0.5),
        ("grid", "reanalyze.prior_weight", 0.7),
    ],
)
def test_supported_setting_keeps_muzero(task, name, value):
    words = TASKS[task].split()
    assert resolved([*words, *as_overrides({name: value})]) == resolved(words) | {name: value}


def test_setting_of_another_algorithm_selects_it_with_a_warning(caplog):
    assert resolved([*TASKS["table"].split(), "network.hidden_sizes=[8]"])["network.action_values"]
    warnings = [each.message for each in caplog.records if each.levelname == "WARNING"]
    assert warnings == [
        "Using algorithm=action_values instead of muzero, because the command sets "
        "network.hidden_sizes=[8]"
    ]


def test_setting_of_no_possible_backbone_is_rejected():
    with pytest.raises(ValueError, match=r"num_blocks is not a setting of network=mlp.*=resnet"):
        resolved([*TASKS["vector"].split(), "network.num_blocks=2"])
