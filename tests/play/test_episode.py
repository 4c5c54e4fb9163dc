"""Watched episodes: the agent plays its search results and the environment is rendered."""

import gymnasium
import numpy as np
import pytest

from muzero.envs.rendering import as_image, make_stage
from muzero.play.analyst import AgentInput, Analyst
from muzero.play.episode import Episode
from muzero.play.errors import RequestError
from tests.play.games import TwoCheckpoints, make_builder
from tests.play.served import Client, serving


class Corridor(gymnasium.Env):
    """The goal is three steps to the right. Renders a row of pixels with the agent in white."""

    observation_space = gymnasium.spaces.Box(0.0, 3.0, (1,), np.float32)
    action_space = gymnasium.spaces.Discrete(2)
    metadata = {"render_modes": ["rgb_array"], "render_fps": 4}  # noqa: RUF012

    def __init__(self, render_mode=None):
        self.render_mode, self.place = render_mode, 0

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        self.place = 0
        return np.array([0.0], np.float32), {}

    def step(self, action):
        self.place = max(self.place + (1 if action else -1), 0)
        return np.array([self.place], np.float32), float(action), self.place == 3, False, {}

    def render(self):
        picture = np.zeros((1, 4, 3), np.uint8)
        picture[0, self.place] = 255
        return picture

    def get_action_meanings(self):
        return ["left", "right"]


class Blind(Corridor):
    """The same environment without rendering."""

    metadata = {"render_modes": []}  # noqa: RUF012
    render = gymnasium.Env.render


def make_episode(name, entry_point, *arguments, **options):
    if name not in gymnasium.registry:
        gymnasium.register(name, entry_point, max_episode_steps=20)
    builder = make_builder("env=gym", f"env.id={name}", "network=mlp", *arguments)
    analyst = Analyst(builder, TwoCheckpoints(builder))
    return Episode(analyst, step=options.pop("step", 0), num_simulations=8, **options)


@pytest.fixture
def episode():
    episode = make_episode("PlayCorridor-v0", Corridor, "evaluation.noise=0")
    yield episode
    episode.close()


def test_agent_plays_best_action_and_image_updates(episode):
    place = 0
    for _ in range(5):
        seen = AgentInput(np.array([[place]], np.float32), np.ones((1, 2), np.bool_))
        expected = episode.analyst.analyse(seen, step=0, num_simulations=8)
        episode.advance(episode.version)
        assert episode.actions[-1] == expected.best_action
        assert episode.values[-1] == expected.value
        place = max(place + (1 if episode.actions[-1] else -1), 0)
        assert episode.scene.picture[0, :, 0].tolist() == [255 * (k == place) for k in range(4)]
        if episode.scene.is_over:
            break


def test_finished_episode_rejects_moves_and_restarts_with_next_seed(episode, monkeypatch):
    step = Corridor.step
    # always move toward the goal
    monkeypatch.setattr(Corridor, "step", lambda env, _: step(env, 1))
    for _ in range(3):
        episode.advance(episode.version)
    assert episode.view()["episode"] | {"name": ""} == {
        "name": "", "seed": 0, "num_steps": 3, "scores": [3.0], "is_over": True,
        "steps_per_second": 4.0,
    }  # fmt: skip
    with pytest.raises(RequestError, check=lambda exc: exc.code == "game_over"):
        episode.advance(episode.version)
    episode.restart(episode.version)
    assert (episode.seed, episode.actions, episode.scores) == (1, [], [0.0])
    with pytest.raises(RequestError, match="seed=-1"):
        episode.restart(episode.version, -1)


def test_episode_is_truncated_at_evaluation_step_limit(monkeypatch):
    limits = ("env.max_episode_steps=1", "evaluation.max_episode_steps=2")
    episode = make_episode("PlayCorridor-v0", Corridor, *limits)
    step = Corridor.step
    monkeypatch.setattr(Corridor, "step", lambda env, _: step(env, 0))
    for is_over in (False, True):
        episode.advance(episode.version)
        assert episode.scene.is_over is is_over
    episode.close()


def test_evaluation_noise_is_used_and_reproducible_by_seed():
    episode = make_episode("PlayCorridor-v0", Corridor, "evaluation.noise=4")
    played = []
    for seed in (*range(4), 0):
        episode.restart(episode.version, seed)
        while not episode.scene.is_over:
            episode.advance(episode.version)
        played.append(episode.actions)
    episode.close()
    assert played[4] == played[0]
    assert len({tuple(actions) for actions in played}) > 1


def test_predicted_line_excludes_chance_outcomes():
    """With chance codes, outcome nodes alternate with actions and also have indices."""
    episode = make_episode("PlayCorridor-v0", Corridor, "network.transition=codes")
    episode.change(episode.version, step=5, num_simulations=40)
    episode.advance(episode.version)
    tree, line = episode.analysis.tree, episode.view()["analysis"]["line"]
    assert tree.is_outcome.any() and len(line) > 1 and set(line) <= {"left", "right"}
    episode.close()


def test_values_are_reported_in_score_units():
    reported = []
    for scale in (1.0, 0.125):
        episode = make_episode(
            "PlayCorridor-v0", Corridor, "evaluation.noise=0", f"env.reward_scale={scale}", step=5
        )
        episode.advance(episode.version)
        view = episode.view()
        episode.close()
        analysis = view["analysis"]
        reported.append(
            [view["value"], analysis["network_value"], *(move["q"] for move in analysis["moves"])]
        )
    np.testing.assert_allclose(reported[1], np.array(reported[0]) * 8, rtol=1e-5)


def test_environment_without_render_shows_observation():
    episode = make_episode("PlayBlind-v0", Blind)
    view = episode.view()
    assert (view["picture"], view["text"]) == (None, "[0.]")
    assert "no render()" in view["remark"]
    episode.close()


def test_as_image_converts_images_and_rejects_other_shapes():
    assert as_image(np.full((2, 2), 7)).tolist() == [[[7] * 3] * 2] * 2
    assert as_image(np.zeros((2, 5, 4), np.uint8)).shape == (2, 5, 3)
    with pytest.raises(ValueError, match=r"shape \(3,\); a picture is"):
        as_image(np.zeros(3))


def test_an_episode_over_http(episode):
    with serving(episode) as server:
        client = Client(server)
        state = client.get("/api/state")
        assert state["picture"].startswith("data:image/png;base64,")
        moved = client.post("agent", version=state["version"])
        assert moved["last"] in ("left", "right")
        assert sum(move["visits"] for move in moved["analysis"]["moves"]) == 8
        assert client.rejected("POST", "/api/agent", {"version": 0}) == (409, "stale")
        changed = client.post("settings", version=moved["version"], step=5, simulations=3)
        assert (changed["settings"]["step"], changed["settings"]["simulations"]) == (5, 3)
        again = client.post("new", version=changed["version"], seed=7)
        assert again["episode"]["seed"] == 7
        assert client.get("/api/record")["actions"] == []
        assert client.rejected("POST", "/api/move", {"version": 0}) == (404, "unknown")
        assert 'id="picture"' in client.request("GET", "/")[2]


@pytest.mark.atari
def test_atari_colour_image_matches_agent_frame():
    """The colour image, converted to grayscale and downsampled, matches the agent's frame."""
    pytest.importorskip("ale_py")
    builder = make_builder("env=atari", "env.game=pong", "network=mlp")
    stage = make_stage(builder.config.env, builder.spec)
    assert stage.actions[:2] == ["noop", "fire"]
    assert stage.steps_per_second == 15
    stage.reset(3)
    for action in (2, 3, 2, 2, 0, 3, 5, 1) * 8:
        scene = stage.step(action)
    weights = np.array([0.299, 0.587, 0.114])
    gray = (scene.picture @ weights)[:, :, None].astype(np.float32)
    small = gray[np.arange(84) * 210 // 84 + 1][:, np.arange(84) * 210 // 84 + 1, 0]
    assert np.corrcoef(small.ravel(), scene.frame[0].ravel())[0, 1] > 0.9
    stage.close()
