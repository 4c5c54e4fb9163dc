"""The top-level API, used as in the README."""

import subprocess
import sys
from pathlib import Path

import gymnasium
import numpy as np
import pyspiel
import pytest
from gymnasium.utils.env_checker import check_env

import muzero
from muzero.config.store import load_config
from muzero.runtime.assembly.components import Builder
from muzero.train import from_python
from muzero.train.preparation import _check_resume, checkpoint_to_resume
from tests.clock import SameSecond
from tests.envs.scripted_envs import Scripted

SMOKE = ("experiment=tictactoe", "debug=smoke", "logger.progress=none", "logger.tensorboard=false")


class WithoutState(gymnasium.Wrapper):
    """Drops the OpenSpiel state from `info`, because the checker cannot compare states."""

    def reset(self, *, seed=None, options=None):
        observation, info = self.env.reset(seed=seed, options=options)
        return observation, {**info, "state": None}

    def step(self, action):
        *message, info = self.env.step(action)
        return *message, {**info, "state": None}


@pytest.mark.filterwarnings("ignore:.*different from the unwrapped version")
def test_board_game_has_the_gymnasium_interface() -> None:
    check_env(WithoutState(muzero.make_env("tictactoe")), skip_render_check=True)
    env = muzero.make_env("tictactoe")
    observation, info = env.reset(seed=1)
    assert info["to_play"] == 0 and info["action_mask"].tolist() == [1] * 9
    rewards = []
    for action in (0, 3, 1, 4, 2):
        observation, reward, over, truncated, info = env.step(action)
        rewards.append(reward)
    # from the mover's point of view
    assert (rewards, over, truncated) == ([0, 0, 0, 0, 1], True, False)
    assert not observation.any() and not info["action_mask"].any()
    assert env.render().splitlines()[0] == "xxx" == str(info["state"]).splitlines()[0]
    with pytest.raises(ValueError, match="call reset"):
        env.step(5)
    env.reset()
    with pytest.raises(ValueError, match=r"action 9 is not legal; legal are \[0, 1"):
        env.step(9)


def test_chance_is_seeded_and_played_by_the_environment() -> None:
    env = muzero.make_env("2048")
    boards = [str(env.reset(seed=seed)[1]["state"]) for seed in (3, 3, 4)]
    assert boards[0] == boards[1] != boards[2]
    info = env.reset(seed=3)[1]
    after = env.step(int(info["action_mask"].argmax()))[4]
    assert after["to_play"] == 0  # not the chance player


def test_make_env_accepts_settings_and_gymnasium_ids() -> None:
    assert muzero.make_env("hex", "env.parameters.board_size=4").action_space.n == 16
    truncated = muzero.make_env("CartPole-v1", "env.max_episode_steps=2")
    truncated.reset(seed=0)
    assert [truncated.step(0)[3] for _ in range(2)] == [False, True]
    assert muzero.make_env("cartpole").reset(seed=5)[0].shape == (4,)
    with pytest.raises(ValueError, match="CartPol"):
        muzero.make_env("CartPol-v1")
    with pytest.raises(ValueError, match="give the name of an environment"):
        muzero.make_env(3)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match=r"make_env\(Scripted\(\)\)"):
        muzero.make_env(Scripted)  # type: ignore[arg-type]


def test_action_masks_method_is_exposed_in_info() -> None:
    class Masked(Scripted):
        def action_masks(self) -> np.ndarray:
            return np.array([self.count == 0, True, False])

    env = muzero.make_env(Masked())
    assert env.reset(seed=0)[1]["action_mask"].tolist() == [True, True, False]
    assert env.step(0)[4]["action_mask"].tolist() == [False, True, False]
    plain = Scripted()
    assert muzero.make_env(plain) is plain


@pytest.mark.atari
def test_atari_env_returns_agent_frames_and_renders_in_colour() -> None:
    env = muzero.make_env("atari", "env.game=pong", "env.max_episode_steps=2")
    first, _ = env.reset(seed=1)
    frame, score, over, truncated, _ = env.step(0)
    assert frame.shape == first.shape == (1, 84, 84)
    assert (score, over, truncated) == (0.0, False, False)
    assert env.step(0)[2:4] == (False, True)
    assert env.render().shape == (210, 210, 3)
    env.close()


def test_builtin_agent_plays_a_whole_game() -> None:
    agent = muzero.load_agent("builtin:connect_four", num_simulations=8, device="cpu")
    env = muzero.make_env("connect_four")
    observation, info = env.reset(seed=1)
    for _ in range(3):  # both play the first column, until one has three in a row
        env.step(0)
        observation, _, _, _, info = env.step(1)
    move = agent.choose(observation, info)
    assert move.action == 0 == max(move.visits, key=lambda action: move.visits[action])
    assert sum(move.visits.values()) == 8 and sum(move.policy.values()) == pytest.approx(
        1, abs=1e-3
    )
    assert move.value > 0.2
    assert str(move.tree).startswith("root  visits 9")
    assert agent.choose(info["state"]).action == 0
    assert env.step(move.action)[1] == 1
    with pytest.raises(ValueError, match="the game is over"):
        agent.choose(observation, env.unwrapped._info())
    with pytest.raises(ValueError, match="with its state"):
        agent.choose(observation)
    with pytest.raises(
        ValueError, match=r"one of tic_tac_toe\(\), and the agent plays connect_four"
    ):
        agent.choose(pyspiel.load_game("tic_tac_toe").new_initial_state())


def test_act_validates_a_batch_like_choose() -> None:
    agent = muzero.load_agent("builtin:connect_four", num_simulations=0, device="cpu")
    state = pyspiel.load_game("connect_four").new_initial_state()
    observation, _ = muzero.make_env("connect_four").reset()
    assert agent.act([observation]) == agent.act(observation[None]) == agent.act([state])
    over = state.clone()
    for action in (0, 1, 0, 1, 0, 1, 0):
        over.apply_action(action)
    other = pyspiel.load_game("tic_tac_toe").new_initial_state()
    for wrong, message in ((over, "the game is over"), (other, "the agent plays connect_four")):
        with pytest.raises(ValueError, match=message):
            agent.act([state, wrong])


def test_train_returns_a_resumable_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    run = muzero.train(*SMOKE, "runtime.overlap=false")
    assert run.folder.parent == Path("runs/tictactoe")
    assert "learner step 20" in repr(run)
    metrics = run.metrics
    assert {len(column) for column in metrics.values()} == {metrics.num_rows}
    assert metrics["learner_step"][-1] == 20
    # not every record has an evaluation
    assert np.isnan(metrics["evaluation/perfect/win_rate"]).any()
    assert "ready after" in (run.folder / "train.log").read_text()
    picture = run.plot().save("curves.svg").read_text()
    assert "Losses" in picture and "perfect" in picture
    assert "perfect" in run.report.read_text()
    assert len(run.plot("learner/loss", "replay/size").charts) == 2
    move = run.agent(num_simulations=4).choose(*muzero.make_env("tictactoe").reset())
    assert move.action in range(9)
    longer = muzero.train(f"resume={run.folder}", "learner.num_steps=22", "logger.progress=none")
    assert longer.folder == run.folder and longer.metrics["learner_step"][-1] == 22
    with pytest.raises(ValueError, match=r"no metric learner/los; it has learner_step"):
        run.plot("learner/los")
    with pytest.raises(ValueError, match=r"name a file that ends in \.svg"):
        run.plot().save("curves.png")


def test_runs_that_start_in_the_same_second_get_separate_directories(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(from_python, "datetime", SameSecond())
    short = *SMOKE, "runtime.overlap=false", "learner.num_steps=1", "evaluation.games=0"
    runs = [muzero.train(*short, f"seed={seed}") for seed in (1, 2)]
    assert [load_config(run.folder).seed for run in runs] == [1, 2]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (("learner.batch=3",), "no setting named 'learner.batch'"),
        (("tictactoe",), "'tictactoe' is not a setting"),
        ((3,), "3 is not a setting"),
        (("--cfg", "job"), "'--cfg' is not a setting"),
        (("env=cartpole", "evaluation.exhaustive=true"), "set it to false"),
        (("seed=1,2",), "one after the other"),
        (("resume=nowhere",), "nowhere is not a run directory"),
    ],
)
def test_invalid_settings_are_rejected_and_leave_no_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, settings: tuple, message: str
) -> None:
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ValueError, match=message):
        muzero.train(*settings)
    assert not list(tmp_path.iterdir())


def test_train_function_is_not_shadowed_by_its_module() -> None:
    """`muzero.train` is a function and a module; every import order must work."""
    code = "import muzero.train.summary, muzero; assert callable(muzero.train)"
    subprocess.run([sys.executable, "-W", "error", "-c", code], check=True)
    helped = [sys.executable, "-W", "error", "-m", "muzero.train", "--help"]
    assert (
        "experiment=tictactoe"
        in subprocess.run(helped, check=True, capture_output=True, text=True).stdout
    )


def test_resume_after_the_time_limit_suggests_more_minutes(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    run = muzero.train(*SMOKE, "runtime.minutes=0.01", f"run_dir={tmp_path / 'run'}").folder
    caplog.set_level("INFO", "muzero")
    for minutes, says_so in ((9, False), (0.01, True)):
        caplog.clear()
        builder = Builder.of(load_config(run, [f"runtime.minutes={minutes}"]))
        _check_resume(checkpoint_to_resume(run), builder, run)
        assert f"for {minutes} minutes in total" in caplog.text
        assert ("runtime.minutes=0.02 trains it for as long again" in caplog.text) == says_so
