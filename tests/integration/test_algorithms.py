"""Every feature that the table gives an algorithm works, and every other one is rejected."""

import importlib.util
from functools import cache

import pytest

from muzero.config.algorithms import ALGORITHMS, FEATURES
from muzero.config.compose import compose, compose_unchecked
from muzero.config.store import config_groups
from muzero.inference.rules import RulesModel
from tests.cells import EXAMPLES, row_of, train, use
from tests.config.messages import problems
from tests.runtime.fleet.chaos import FLEET

SLOW, RAY = [pytest.mark.slow], [pytest.mark.slow, *FLEET]
ONNX = pytest.mark.skipif(not importlib.util.find_spec("onnxscript"), reason="needs onnxscript")
WORKERS = "runtime.num_workers=1 runtime.lease_seconds=0.1 runtime.log_interval=20"
LONG = "learner.num_steps=100"
SPARE_TIME = "replay.samples_per_insert=32 learner.num_steps=300"
"""A fleet reanalyzes only in the time that self-play does not need."""
STALE = "reanalyze.max_target_age=1 selfplay.weights_interval=1"


def logs(metric, above=0):
    return lambda run: run.metrics.measured(metric)[1].max() > above


def writes(name):
    return lambda run: any(run.folder.parent.rglob(name))


CHECKS = {
    # Settings that make a short run use the feature, a check that it did, and marks.
    "search": ("evaluation.games=2", logs("evaluation/simulations_per_move"), []),
    "rules": ("", lambda run: isinstance(run.agent(batch_size=1).model, RulesModel), []),
    "reanalyze": (STALE, logs("reanalyze/written"), []),
    "sampled": ("learner.target_network_interval=2", logs("reanalyze/positions"), []),
    "codes": ("", logs("learner/chance_loss"), SLOW),
    "losses": ("", logs("learner/latent_loss"), SLOW),
    "offline": ("", lambda run: not logs("env_steps")(run), SLOW),
    "league": ("league.min_copy_steps=2 league.max_copy_steps=2", logs("league/players"), SLOW),
    "replicas": (LONG, logs("learner/replicas", above=1), SLOW),
    "ray": (WORKERS, logs("fleet/workers"), RAY),
    "fleet": (f"{WORKERS} {SPARE_TIME} {STALE}", logs("reanalyze/written"), RAY),
    "central": (f"{WORKERS} {LONG}", logs("inference/rows_per_second"), RAY),
    "onnx": ("to=exported", writes("policy.onnx"), [*SLOW, ONNX]),
    "diagnosis": ("games=2 steps=6", writes("diagnosis.json"), SLOW),
}
CELLS = [(name, feature) for feature in FEATURES for name in EXAMPLES]


def is_offered(name, feature):
    row = row_of(name)
    if name not in ALGORITHMS:  # one player
        return row.supports(feature) and feature != "league"
    return row.supports(feature) or feature in row.borrows


@pytest.fixture(scope="module")
def plain(tmp_path_factory):
    return cache(lambda name: train(name, tmp_path_factory.mktemp("plain") / "run").folder)


def source(plain, name, feature):
    return plain(name) if "RUN" in FEATURES[feature].usage else "unused"


def test_every_preset_has_a_row():
    assert {row.name for row in ALGORITHMS.values()} == set(config_groups()["algorithm"])


@pytest.mark.medium
@pytest.mark.parametrize(
    ("name", "feature"),
    [
        pytest.param(name, feature, marks=CHECKS[feature][2] + SLOW * (name not in ALGORITHMS))
        for name, feature in CELLS
        if is_offered(name, feature) and feature != "gpu"  # tests/device has those
    ],
)
def test_supported_feature_works(name, feature, plain, tmp_path):
    settings, has_worked, _ = CHECKS[feature]
    assert has_worked(use(name, feature, tmp_path, source(plain, name, feature), *settings.split()))


@pytest.mark.medium
@pytest.mark.parametrize(("name", "feature"), [cell for cell in CELLS if not is_offered(*cell)])
def test_other_feature_is_rejected(name, feature, plain, tmp_path):
    with pytest.raises(ValueError, match="does not support"):
        use(name, feature, tmp_path, source(plain, name, feature))


@pytest.mark.parametrize(
    "command",
    [
        "env=cartpole algorithm=action_values reanalyze=on",
        "env=tictactoe algorithm=muzero network=board learner.latent_loss_weight=1",
        "env=tictactoe algorithm=seats league=past",
    ],
)
def test_advice_for_an_unsupported_feature_works(command):
    (message,) = problems(compose_unchecked(command.split()))
    value, _, alternative = message.partition("set it to ")[2].partition(", or use ")
    for advice in filter(None, (f"{message.split()[0]}={value}", alternative)):
        compose([*command.split(), advice])
