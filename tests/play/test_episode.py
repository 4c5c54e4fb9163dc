"""Environments that are watched: the agent's own searches are played, and the picture is the environment's."""

import gymnasium
import numpy as np
import pytest

from muzero.envs.stage import as_image, make_stage
from muzero.play.analyst import Analyst, Seen
from muzero.play.episode import Episode
from muzero.play.refusal import Refusal
from tests.play.games import TwoCheckpoints, make_builder
from tests.play.served import Client, serving


class Corridor(gymnasium.Env):
    """Three fields to the right is the goal; the picture is a row of pixels with a white one at the agent's place."""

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
    """The same, and nothing is drawn."""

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


def test_the_agent_plays_what_its_search_says_and_the_picture_follows(episode):
    place = 0
    for _ in range(5):
        seen = Seen(np.array([[place]], np.float32), np.ones((1, 2), np.bool_))
        expected = episode.analyst.analyse(seen, step=0, num_simulations=8)
        episode.advance(episode.version)
        assert episode.actions[-1] == expected.best_action
        assert episode.values[-1] == expected.value
        place = max(place + (1 if episode.actions[-1] else -1), 0)
        assert episode.scene.picture[0, :, 0].tolist() == [255 * (k == place) for k in range(4)]
        if episode.scene.is_over:
            break


def test_an_episode_ends_is_refused_and_begins_anew_with_the_next_seed(episode, monkeypatch):
    step = Corridor.step
    monkeypatch.setattr(Corridor, "step", lambda env, _: step(env, 1))  # the shortest way
    for _ in range(3):
        episode.advance(episode.version)
    assert episode.view()["episode"] | {"name": ""} == {
        "name": "", "seed": 0, "num_steps": 3, "scores": [3.0], "is_over": True, "steps_per_second": 4.0,
    }  # fmt: skip
    with pytest.raises(Refusal, check=lambda refusal: refusal.code == "game_over"):
        episode.advance(episode.version)
    episode.restart(episode.version)
    assert (episode.seed, episode.actions, episode.scores) == (1, [], [0.0])
    with pytest.raises(Refusal, match="seed=-1"):
        episode.restart(episode.version, -1)


def test_a_long_episode_is_cut_as_in_evaluations(monkeypatch):
    limits = ("env.max_episode_steps=1", "evaluation.max_episode_steps=2")
    episode = make_episode("PlayCorridor-v0", Corridor, *limits)
    step = Corridor.step
    monkeypatch.setattr(Corridor, "step", lambda env, _: step(env, 0))
    for is_over in (False, True):
        episode.advance(episode.version)
        assert episode.scene.is_over is is_over
    episode.close()


def test_the_agent_draws_the_noise_of_evaluations_and_a_seed_gives_its_episode_again():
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


def test_the_line_that_is_expected_has_no_moves_of_chance():
    """With chance codes outcomes stand between the actions, and have numbers too."""
    episode = make_episode("PlayCorridor-v0", Corridor, "network.num_chance_codes=32")
    episode.change(episode.version, step=5, num_simulations=40)
    episode.advance(episode.version)
    tree, line = episode.analysis.tree, episode.view()["analysis"]["line"]
    assert tree.is_outcome.any() and len(line) > 1 and set(line) <= {"left", "right"}
    episode.close()


def test_values_are_told_in_the_units_of_the_scores():
    told = []
    for scale in (1.0, 0.125):
        episode = make_episode(
            "PlayCorridor-v0", Corridor, "evaluation.noise=0", f"env.reward_scale={scale}", step=5
        )
        episode.advance(episode.version)
        view = episode.view()
        episode.close()
        analysis = view["analysis"]
        told.append(
            [view["value"], analysis["network_value"], *(move["q"] for move in analysis["moves"])]
        )
    np.testing.assert_allclose(told[1], np.array(told[0]) * 8, rtol=1e-5)


def test_what_draws_nothing_shows_what_the_agent_sees():
    episode = make_episode("PlayBlind-v0", Blind)
    view = episode.view()
    assert (view["picture"], view["text"]) == (None, "[0.]")
    assert "no render()" in view["remark"]
    episode.close()


def test_what_is_no_picture_is_said_so():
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
        assert client.refused("POST", "/api/agent", {"version": 0}) == (409, "stale")
        changed = client.post("settings", version=moved["version"], step=5, simulations=3)
        assert (changed["settings"]["step"], changed["settings"]["simulations"]) == (5, 3)
        again = client.post("new", version=changed["version"], seed=7)
        assert again["episode"]["seed"] == 7
        assert client.get("/api/record")["actions"] == []
        assert client.refused("POST", "/api/move", {"version": 0}) == (404, "unknown")
        assert 'id="picture"' in client.request("GET", "/")[2]


@pytest.mark.atari
def test_an_atari_game_is_seen_in_colour_as_the_agent_plays_it():
    """The coloured twin, made gray and small, is the agent's frame."""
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
