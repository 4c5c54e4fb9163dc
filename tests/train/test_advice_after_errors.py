"""Advice that a resumed run rejects comes with a command that works as it is printed."""

import multiprocessing
import pickle
import re
import shlex
from contextlib import closing
from pathlib import Path

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces

import muzero
from muzero.config.compose import compose
from muzero.config.store import load_config, save_config
from muzero.envs.adapter_checks import check_turns
from muzero.envs.base import EnvSpec
from muzero.envs.gym.info import InfoReader
from muzero.envs.registry import make_env
from muzero.host.advice import advice_of, with_advice
from muzero.runtime.child import Failure
from muzero.runtime.fleet.health import Failures, RoleFailed
from muzero.train.preparation import new_run_hint, resume_hint

QUIET = (
    *("debug=smoke", "logger.progress=none", "logger.tensorboard=false"),
    *("evaluation.games=0", "evaluation.interval=0", "runtime.checkpoint_interval=2"),
)


class Surprise(gymnasium.Env):
    """A game of four moves, which shows `event` once `is_late` is set."""

    observation_space, action_space = spaces.Box(0, 4, (1,), np.float32), spaces.Discrete(2)
    is_late = False

    def __init__(self, event):
        self.event = event

    def reset(self, *, seed=None, options=None):
        self.time = self.player = 0
        return np.zeros(1, np.float32), {"to_play": 0}

    def step(self, action):
        self.time, is_odd = self.time + 1, Surprise.is_late and self.time == 1
        if self.event == "second_move" and not is_odd:
            self.player = 1 - self.player
        info = {"to_play": int(is_odd) if self.event == "second_player" else self.player, "a": 1.0}
        if not (self.event == "lost_entry" and is_odd):
            info["b"] = 2.0
        reward = float(action) if self.time == 4 else 0.0
        return np.array([self.time], np.float32), reward, self.time == 4, False, info


class LatePlayer(Surprise):
    """Has a second player only in subprocesses, where no check before training sees it."""

    def __init__(self):
        super().__init__("second_move" if multiprocessing.parent_process() else None)


class StartSurprises(muzero.Callback):
    def on_checkpoint(self, *arguments):
        Surprise.is_late = True


def printed_command(message):
    program, *settings = shlex.split(re.search(r"^new run: +(.*)$", str(message), re.M)[1])
    assert program == "muzero-train"
    return settings


@pytest.mark.slow
@pytest.mark.parametrize(
    ("event", "settings", "advice", "keeps_weights"),
    [
        ("second_move", ["env.num_players=2"], "env.turn_order=repeated", True),
        ("lost_entry", ["env.info_keys=[a,b]"], "env.info_keys=[a]", True),
        ("second_player", [], "env.num_players=2", False),
    ],
)
def test_stopped_run_continues_as_its_error_says(
    tmp_path, monkeypatch, event, settings, advice, keeps_weights
):
    monkeypatch.setattr(Surprise, "is_late", False)
    settings = [*QUIET, *settings, f"env.kwargs.event={event}", f"run_dir={tmp_path}/first"]
    with pytest.raises(ValueError, match="A resumed run cannot take") as raised:
        muzero.train(*settings, env=Surprise, callbacks=[StartSurprises()])
    command = printed_command(raised.value)
    assert advice in command
    assert (f"init_from={tmp_path}/first" in command) == keeps_weights
    run = muzero.train(*command, f"run_dir={tmp_path}/second")
    assert (Path(run.folder) / "checkpoints").is_dir()


@pytest.fixture
def run(tmp_path):
    settings = ["env=tictactoe", "env.turn_order=alternating", "seed=3", "run_dir=elsewhere"]
    folder = tmp_path / "my run"
    save_config(compose(settings[:3]), folder, header=shlex.join(["muzero-train", *settings]))
    return folder


def second_move():
    spec = EnvSpec(
        name="game",
        frame_shape=(1,),
        frame_dtype=np.dtype(np.float32),
        num_actions=2,
        num_players=2,
        turn_order="alternating",
    )
    check_turns(spec, np.zeros(1, np.int32), np.zeros(1, np.int32), np.zeros(1, bool))


def lost_entry():
    InfoReader("game", (("a", ()), ("b", ()), ("c", ()))).read({"a": 1, "c": 1}, "")


@pytest.mark.parametrize(
    ("fail", "advice"),
    [(second_move, "env.turn_order=repeated"), (lost_entry, "env.info_keys=[a,c]")],
)
def test_hint_replaces_the_resume_command(run, fail, advice):
    with pytest.raises(ValueError, match=re.escape(advice)) as raised:
        fail()
    assert printed_command(resume_hint(run, raised.value))[-1] == advice
    (run / "checkpoints" / "step_000000005").mkdir(parents=True)
    hint = resume_hint(run, pickled(Failure.of(raised.value)).as_error("self-play"))
    assert printed_command(hint)[-2:] == [advice, f"init_from={run}"]
    assert "resume=" not in hint


def pickled(value):
    return pickle.loads(pickle.dumps(value))


def test_advice_survives_the_failure_of_a_ray_actor():
    from ray.exceptions import RayTaskError

    cause = with_advice(ValueError("a second move"), "env.turn_order=repeated")
    sent = pickled(RayTaskError("play", "Traceback ...", cause))
    with pytest.raises(RoleFailed) as raised:
        try:
            raise sent.as_instanceof_cause()
        except RayTaskError as error:
            Failures("worker 3", limit=1).note(str(error))
    assert advice_of(raised.value) == "env.turn_order=repeated"


@pytest.mark.medium
@pytest.mark.filterwarnings("ignore:.*ERROR")  # Gymnasium logs the error as a warning
def test_advice_survives_the_subprocess_of_an_environment():
    settings = ["env=gym", "env.id=Late", f"env.factory={__name__}:LatePlayer"]
    config = compose([*settings, "env.num_players=1", "env.vectorization=async"])
    with closing(make_env(config.env, 1)) as env, pytest.raises(ValueError) as raised:
        env.reset(seed=0)
        env.step(np.zeros(1, np.int64))
    assert advice_of(raised.value) == "env.num_players=2"


def test_text_of_an_error_is_not_taken_for_advice(run):
    assert new_run_hint(run, ValueError("my game says: set env.num_players=2")) is None


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("env.turn_order=repeated seed=4", "env=tictactoe env.turn_order=repeated seed=4"),
        ("reanalyze=off", "env=tictactoe env.turn_order=alternating seed=3 reanalyze=off"),
    ],
)
def test_rejected_change_names_the_command_of_a_new_run(run, given, expected):
    with pytest.raises(ValueError, match="cannot change") as raised:
        load_config(run, [f"resume='{run}'", *given.split()])
    assert printed_command(raised.value) == expected.split()
    compose(printed_command(raised.value))


def test_game_that_needs_seats_starts_without_the_weights(run):
    (run / "checkpoints" / "step_000000005").mkdir(parents=True)
    hint = new_run_hint(run, with_advice(ValueError("it is not zero-sum"), "env.seats=true"))
    assert printed_command(hint)[-1] == "env.seats=true"


class HiddenState(Surprise):
    """Once `is_late` is set, its rewards depend on a counter that `get_state` omits."""

    def __init__(self):
        super().__init__(None)
        self.count = 0

    def step(self, action):
        observation, reward, *rest = super().step(action)
        self.count += Surprise.is_late
        return observation, reward + self.count, *rest

    def get_state(self):
        return self.time

    def set_state(self, state):
        self.time, self.player = state, 0


@pytest.mark.slow
def test_faulty_copies_advise_a_setting_that_resuming_accepts(tmp_path, monkeypatch):
    monkeypatch.setattr(Surprise, "is_late", False)
    settings = (*QUIET, "search.dynamics=rules", "learner.num_steps=200", f"run_dir={tmp_path}/run")
    with pytest.raises(ValueError, match="does not behave like the original") as raised:
        muzero.train(*settings, env=HiddenState, callbacks=[StartSurprises()])
    advice = re.search(r"set (search\.\S+)$", str(raised.value))[1]
    muzero.train(f"resume={tmp_path}/run", advice)


@pytest.mark.slow
def test_late_bonus_for_both_players_leads_to_seats(tmp_path, monkeypatch):
    game = pytest.importorskip("pettingzoo.classic.tictactoe.tictactoe").raw_env
    step = game.step

    def with_bonus(self, action):
        step(self, action)
        if Surprise.is_late and action is not None:
            self.rewards = {agent: reward + 1 for agent, reward in self.rewards.items()}
            self._accumulate_rewards()

    monkeypatch.setattr(game, "step", with_bonus)
    monkeypatch.setattr(Surprise, "is_late", False)
    settings = (*QUIET, "env=pettingzoo", "learner.num_steps=30", f"run_dir={tmp_path}/first")
    with pytest.raises(ValueError, match="not zero-sum") as raised:
        muzero.train(*settings, callbacks=[StartSurprises()])
    run = muzero.train(*printed_command(raised.value), f"run_dir={tmp_path}/second")
    assert load_config(run.folder).env.seats
