"""Episode videos match the episodes that were played."""

import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from muzero.cli.evaluate.command import EvaluateArguments, evaluate
from muzero.config.environments import AtariConfig, OpenSpielConfig
from muzero.envs.registry import make_spec
from muzero.evaluation import strip
from muzero.evaluation.video import check_video, write_video
from tests.envs.scripted_envs import config, register

register()


class Alternating:
    """Alternates between actions 1 and 0, and returns its call count as the value."""

    def __init__(self) -> None:
        self.seen = 0

    def judge(self, observation, legal, states=None):
        assert len(observation) == 1
        self.seen += 1
        return np.array([self.seen % 2], np.int32), np.array([float(self.seen)], np.float32)


@pytest.mark.parametrize("suffix", [".gif", ".webp"])
def test_gymnasium_video_matches_episode(tmp_path: Path, suffix: str) -> None:
    path, agent = tmp_path / f"new/film{suffix}", Alternating()
    cartpole = config("CartPole-v1", settings={"num_stacked_frames": 2})
    film = write_video(path, cartpole, agent, seed=3)
    # CartPole gives a reward of 1 per step
    assert film.score == agent.seen == len(film.actions) > 8
    assert film.values[:2] == [1.0, 2.0] and film.actions[:2] == ["action 1", "action 0"]
    with Image.open(path) as picture:
        assert picture.n_frames == agent.seen
        assert picture.size == (360 + 200, 240)
        picture.seek(5)
        picture.load()
        assert picture.info["duration"] == 20  # 50 steps a second


@pytest.mark.medium
@pytest.mark.atari
def test_atari_video_is_in_colour(tmp_path: Path) -> None:
    breakout = AtariConfig(game="breakout", name="breakout", max_episode_steps=40, screen_size=64)
    path = tmp_path / "film.gif"
    film = write_video(path, breakout, Alternating(), seed=1)
    assert len(film.actions) == 40 and film.actions[:2] == ["fire", "noop"]
    with Image.open(path) as picture:
        assert picture.n_frames == 40
        picture.seek(20)
        game = np.asarray(picture.convert("RGB")).astype(int)[:, :240]
        assert np.ptp(game, axis=2).max() > 50


def test_video_shows_observation_if_environment_cannot_render(tmp_path: Path) -> None:
    plain = config(length=3, reward=0.5)
    film = write_video(tmp_path / "film.gif", plain, Alternating(), seed=0)
    assert (len(film.values), film.score) == (3, 1.5)
    with Image.open(tmp_path / "film.gif") as picture:
        assert picture.n_frames == 3
        assert np.asarray(picture.convert("L"))[:40, :200].min() < 100  # its text


def test_unsupported_formats_and_board_games_are_rejected() -> None:
    board = OpenSpielConfig(game="hex", name="hex")
    with pytest.raises(ValueError, match=r"video=a\.mp4 must end in \.gif or \.webp"):
        check_video(Path("a.mp4"), board)
    with pytest.raises(ValueError, match="muzero-inspect show=game"):
        check_video(Path("a.gif"), board)


def test_video_with_positions_is_rejected() -> None:
    arguments = EvaluateArguments(run="builtin:connect_four", positions="builtin", video="a.gif")
    with pytest.raises(ValueError, match="video: not supported with positions"):
        evaluate(arguments, [])


def test_snapshots_of_slow_environment_stop_at_time_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(strip, "_MAX_SECONDS", 0.0)
    slow = config()
    strip.keep_strip(tmp_path / "some.json", slow, make_spec(slow), 0, [0, 1, 2], step=7)
    positions = json.loads((tmp_path / "some.json").read_text())["positions"]
    assert [each["note"] for each in positions] == ["step 0, score 0", "step 1, score 1"]
