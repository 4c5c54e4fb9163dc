"""A board without decisive evidence races against the network without one."""

import signal
import tempfile

import pytest

import muzero
from muzero.config.compose import Composer
from muzero.config.presets import group_settings
from muzero.config.store import history, load_config
from muzero.envs.interface import RACE, saved_interface, saved_layout, training_minutes
from muzero.runtime.assembly.components import Builder
from muzero.runtime.local import LocalRuntime
from muzero.runtime.players import open_checkpoint
from muzero.train import race
from muzero.train.dry_run import DryRun
from muzero.train.resolve.command import with_values
from muzero.train.resolve.order import Resolver
from tests.learner.small import assert_equal
from tests.own_games.lists import command

pytestmark = pytest.mark.medium
QUICK = "runtime.overlap=false", "logger.tensorboard=false", "evaluation.games=0"
SMALL = *QUICK, "selfplay.num_games=8", "replay.min_size=32", "learner.batch_size=8"


def train(folder, name, *settings):
    muzero.train(*command(name), *SMALL, f"run_dir={folder}", *settings)
    return load_config(folder)


@pytest.fixture
def tiny_race(monkeypatch):
    """Lets a run of four learner steps race for two."""
    sizes = {"MIN_STEPS": 4, "FRACTION": 0.5, "LEAST_STEPS": 2, "MIN_MINUTES": 0.0}
    for name, value in (sizes | {"GAMES_PER_ROUND": 4, "MAX_ROUNDS": 2}).items():
        monkeypatch.setattr(race, name, value)


def with_points(monkeypatch, points):
    monkeypatch.setattr(race, "_match", lambda *_: (points, 40))


@pytest.fixture(scope="module")
def draft():
    resolver = Resolver()
    return resolver, resolver.complete(resolver.adapt(Composer(command("Draft"))))


@pytest.mark.parametrize("budget", [{}, {"runtime.minutes": 8.0}, {"learner.num_steps": 4_000}])
def test_an_uncertain_board_is_raced(draft, budget):
    resolver, config = draft
    assert race.plan_race(resolver, with_values(config, budget)).races


@pytest.mark.parametrize(
    ("settings", "reason"),
    [
        (group_settings("debug", "smoke"), "budget is below"),
        ({"runtime.minutes": 7.9}, "budget is below"),
        ({"learner.num_steps": 3_999}, "budget is below"),
        ({"replay.max_env_steps": 10**6}, "replay.max_env_steps"),
        ({"data.paths": ["games"]}, "recorded data"),
        ({"league.folder": "league"}, "league"),
    ],
)
def test_a_run_that_cannot_race_states_its_default(draft, settings, reason):
    resolver, config = draft
    plan = race.plan_race(resolver, with_values(config, settings))
    assert not plan.races and reason in plan.text
    assert "uses board without a race" in plan.text and "network=counts" in plan.text


@pytest.mark.parametrize(
    "overrides",
    [
        ("env=open_spiel", "env.game=connect_four"),
        ("experiment=gomoku",),
        (*command("Draft"), "network=board"),
        (*command("Draft"), "network.size=small"),
    ],
)
def test_a_certain_or_explicit_layout_is_not_raced(overrides):
    resolver = Resolver()
    assert race.plan_race(resolver, resolver.adapt(Composer(overrides))) is None


def test_a_dry_run_announces_the_race(capsys):
    dry = DryRun()
    dry.show(dry.complete(dry.adapt(Composer(command("Draft")))))
    assert "A short race against the layout counts" in " ".join(capsys.readouterr().out.split())


@pytest.mark.usefixtures("tiny_race")
@pytest.mark.parametrize(
    ("name", "points", "winner"),
    [("Row", 0.4, "board"), ("Draft", 0.46, "board"), ("Shuffled", 0.55, "board")],
)
def test_a_narrow_lead_does_not_cost_a_likely_board(monkeypatch, tmp_path, name, points, winner):
    with_points(monkeypatch, points)
    assert saved_layout(train(tmp_path, name, "learner.num_steps=4").env).name == winner


@pytest.mark.usefixtures("tiny_race")
@pytest.mark.parametrize(
    ("board", "counts", "winner"),
    [(10, 45, "counts"), (19, 30, "board"), (2, 19, "board"), (45, 10, "board")],
)
def test_a_layout_too_slow_to_learn_loses_to_a_much_faster_one(
    monkeypatch, tmp_path, board, counts, winner
):
    def trained(name, config):
        builder = Builder.of(config)
        steps = {"board": board, "counts": counts}[name]
        return race.Contender(builder, builder.network().state_dict(), steps)

    monkeypatch.setattr(race, "LEAST_STEPS", 20)
    monkeypatch.setattr(race, "_train", trained)
    monkeypatch.setattr(race, "_match", None)
    env = train(tmp_path, "Draft", "learner.num_steps=4").env
    assert saved_layout(env).name == winner
    assert "did not both learn enough" in saved_interface(env)[RACE]["summary"]


@pytest.mark.usefixtures("tiny_race")
def test_the_run_continues_from_the_winner_and_records_the_race(monkeypatch, tmp_path):
    with_points(monkeypatch, 0.25)
    weights = []

    def rehearse(runtime, original=LocalRuntime.rehearse):
        original(runtime)
        weights.append(runtime.learner.acting_weights())

    def begin(runtime):
        weights.append({name: x.clone() for name, x in runtime.learner.acting_weights().items()})

    monkeypatch.setattr(LocalRuntime, "rehearse", rehearse)
    monkeypatch.setattr(LocalRuntime, "_begin", begin)
    run = tmp_path / "run"
    config = train(run, "Draft", "learner.num_steps=4")
    assert_equal(weights[2], weights[1])
    assert (saved_layout(config.env).name, config.network.kind) == ("counts", "mlp")
    assert (config.learner.num_steps, open_checkpoint(run).step) == (4, 4)
    assert history(run)[0].startswith("muzero-train env=gym")

    result = saved_interface(config.env)[RACE]
    assert result["learner_steps"] == {"board": 2, "counts": 2}
    assert "took 25% of the points of 40 games" in result["summary"]
    for name in ("train.log", "report.html"):
        assert result["summary"] in (run / name).read_text()

    monkeypatch.setattr(race, "race", None)
    muzero.train(f"resume={run}", "learner.num_steps=6")
    warm = train(tmp_path / "warm", "Draft", "learner.num_steps=4", f"init_from={run}")
    assert saved_layout(warm.env).name == "counts" and RACE not in saved_interface(warm.env)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "winner"), [("Draft", "counts"), ("Row", "board")])
def test_a_false_board_loses_its_race_and_a_real_one_stays(tmp_path, name, winner):
    class Stop(muzero.Callback):
        def on_log(self, step, metrics):
            return False

    sizes = "learner.num_steps=4000", "learner.batch_size=32", "runtime.log_interval=1"
    muzero.train(*command(name), *QUICK, *sizes, f"run_dir={tmp_path}", callbacks=[Stop()])
    env = load_config(tmp_path).env
    assert saved_interface(env)[RACE]["learner_steps"] == {"board": 200, "counts": 200}
    assert saved_layout(env).name == winner, saved_interface(env)[RACE]["summary"]


@pytest.mark.usefixtures("tiny_race")
def test_a_seeded_run_with_a_race_is_reproducible(tmp_path):
    folders = tmp_path / "first", tmp_path / "second"
    first, second = (train(each, "Draft", "learner.num_steps=4").env for each in folders)
    assert saved_interface(first)[RACE]["games"] > 0 and first.interface == second.interface
    assert_equal(*(open_checkpoint(each).tensors("acting") for each in folders))


@pytest.mark.usefixtures("tiny_race")
def test_the_time_of_a_race_counts_against_the_budget(monkeypatch, tmp_path):
    with_points(monkeypatch, 0.0)
    monkeypatch.setattr(LocalRuntime, "rehearse", lambda _: None)
    monkeypatch.setattr(LocalRuntime, "train", lambda runtime, _: runtime.close())
    monkeypatch.setattr(race, "working_seconds", iter([0.0, 90.0]).__next__)
    config = train(tmp_path, "Draft", "runtime.minutes=10")
    assert (config.runtime.minutes, training_minutes(config)) == (10, 8.5)
    assert Builder.of(config).learner().seconds_left == 510.0
    assert "The run uses board" in saved_interface(config.env)[RACE]["summary"]  # without steps


@pytest.mark.usefixtures("tiny_race")
@pytest.mark.parametrize("number", [signal.SIGINT, None])
def test_a_signal_or_an_error_in_the_race_leaves_nothing(monkeypatch, tmp_path, number):
    def rehearse(_):
        if number is None:
            raise RuntimeError("the game has failed")
        signal.raise_signal(number)

    monkeypatch.setattr(LocalRuntime, "rehearse", rehearse)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr("muzero.runtime.signals._was_asked", False)
    with pytest.raises(KeyboardInterrupt if number else RuntimeError):
        train(tmp_path / "run", "Draft", "learner.num_steps=4")
    assert list(tmp_path.iterdir()) == []
