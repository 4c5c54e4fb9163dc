"""Advice names only settings that its algorithm accepts and uses."""

import re
from functools import reduce
from pathlib import Path

import pytest

from muzero.config.algorithms import algorithm_of
from muzero.config.checks.effect import warnings
from muzero.diagnosis.verdict import ADVICE, verdict
from muzero.report.diagnosis import ActionValues, Diagnosis, PolicyStatistics, Score
from tests.config.messages import problems
from tests.train.commands import adapted

SETTING = re.compile(
    r"\b(?:(?:env|network|search|selfplay|targets|replay|learner|reanalyze)\.[a-z_]+"
    r"(?:=[\w.-]*\w)?|reanalyze=\w+)"
)
CHANGED = {
    "learner.latent_loss_weight": 1,
    "learner.num_unroll_steps": 7,
    "reanalyze.prior_weight": "0.5 reanalyze=on",
    "replay.samples_per_insert": 24,
    "search.max_depth": 2,
    "search.value_scale": 0.05,
    "selfplay.epsilon": 0.1,
    "selfplay.held_action_rate": 0.1,
    "targets.discount": 0.9,
    "targets.td_steps": 5,
}
"""Values for the settings that advice only says to raise or to lower."""
CARTPOLE = "env=gym env.id=CartPole-v1"


def check_advice(command, model, text):
    """Adds all settings that `text` names to the command."""
    found = dict(each.partition("=")[::2] for each in SETTING.findall(text))
    assert found
    settings = " ".join(f"{name}={value or CHANGED[name]}" for name, value in found.items())
    config = adapted(*command.split(), *settings.split())
    assert algorithm_of(config).name == model and not list(problems(config))
    assert not [each for each in warnings(config) if each.partition("=")[0] in found]
    for name in found.keys() & CHANGED.keys():
        value = reduce(getattr, name.split("."), config)
        assert value == float(found[name] or str(CHANGED[name]).split()[0])


@pytest.mark.parametrize(
    ("command", "model"),
    [
        (CARTPOLE, "action_values"),
        ("env=gym env.id=Pendulum-v1", "action_values"),
        (f"{CARTPOLE} algorithm=latent", "latent"),
        ("env=open_spiel env.game=tic_tac_toe", "muzero"),
    ],
)
def test_diagnosis_advises_settings_that_keep_the_algorithm(command, model):
    text = " ".join(filter(None, ADVICE[model]))
    # The two ways to reanalyze exclude each other.
    for other in ("reanalyze=sampled", "reanalyze.prior_weight")[: 1 + (model == "latent")]:
        check_advice(command, model, text.replace(other, "") if model == "latent" else text)


def test_tuning_page_advises_settings_that_action_values_use():
    page = (Path(__file__).parents[2] / "docs" / "tuning.md").read_text()
    section = page.partition("## Action values\n")[2].partition("\n## ")[0]
    rows = [line.split("|")[2] for line in section.splitlines() if line.startswith("|")][2:]
    assert len(rows) > 5
    for row in rows:
        check_advice(CARTPOLE, "action_values", row)


def test_greedy_policy_of_action_values_is_not_reported_as_collapsed():
    diagnosis = Diagnosis(
        step=1,
        reward_std=1.0,
        return_std=1.0,
        errors=[],
        policy=PolicyStatistics(overrule_rate=0.0, relative_entropy=0.0),
        scores=[Score(simulations=count, mean=1.0, standard_error=1.0) for count in (0, 4)],
        action_values=ActionValues(
            num_positions=9,
            model_vs_rollout=0.0,
            model_vs_one_step=0.0,
            one_step_vs_rollout=1.0,
            taken_bias=0.0,
            untaken_bias=0.0,
        ),
        model="action_values",
    )
    limit = verdict(diagnosis)[1]
    assert "Q-values" in limit and limit.endswith(ADVICE["action_values"].dynamics)
