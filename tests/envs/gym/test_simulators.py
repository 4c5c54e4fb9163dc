"""Batched simulators give the episodes that the one-by-one adapter gives."""

import logging
from contextlib import closing
from dataclasses import fields, replace

import gymnasium
import numpy as np
import pytest
from gymnasium import spaces
from gymnasium.vector.utils import batch_space, iterate

import muzero
from muzero.config.compose import compose
from muzero.config.environments import GymConfig
from muzero.config.store import load_config
from muzero.envs.check import check_env, copy_problem
from muzero.envs.gym.actions import GymActions
from muzero.envs.gym.parts import make_frames
from muzero.envs.gym.simulator_arrays import batch_actions, batch_frames
from muzero.envs.registry import make_env, make_spec
from muzero.envs.single import make_single
from muzero.evaluation.episodes import evaluate_episodes
from muzero.runtime.assembly.components import Builder
from tests.envs.gym import simulators

MODULE = simulators.__name__
MODES = ["NextStep", "SameStep", "Disabled"]
QUIET = ("debug=smoke", "logger.progress=none", "logger.tensorboard=false")
FORMS = [
    *((name, {"mode": mode}) for name in ("Walks", "in_turn", "always_two") for mode in MODES),
    *(("Walks", {"mode": mode, "library": "torch"}) for mode in MODES),
    ("Walks", {"declared": False}),
    pytest.param("Walks", {"mode": "SameStep", "library": "jax"}, marks=pytest.mark.oracle),
]


def config_of(name, kwargs=None, **settings):
    return GymConfig(
        id=name, name=name, factory=f"{MODULE}:{name}", kwargs=kwargs or {}, **settings
    )


def episodes_of(config, num_steps=60, size=5):
    """Returns each environment's episodes, under actions that depend on its own history."""
    with closing(make_env(config, size)) as env:
        now = env.reset(0)
        rngs = [np.random.default_rng(row) for row in range(size)]
        episodes = [[[]] for _ in range(size)]
        for _ in range(num_steps):
            actions = now.legal.argmax(axis=1)
            rows = np.arange(size) if now.idle is None else np.flatnonzero(~now.idle)
            for row in rows:
                actions[row] = rngs[row].choice(np.flatnonzero(now.legal[row]))
            before, now = now, env.step(actions)
            for row in rows:
                move = [before.frame, before.legal, actions, now.reward, now.score, now.info]
                move += [now.terminated, now.truncated] + [now.final_frame] * int(
                    now.truncated[row]
                )
                episodes[row][-1].append([array[row].tolist() for array in move])
                if now.terminated[row] or now.truncated[row]:
                    episodes[row].append([])
    return [each[:5] for each in episodes]


@pytest.mark.parametrize(
    "settings", [{}, {"max_episode_steps": 5, "previous_action": True}], ids=["plain", "limited"]
)
@pytest.mark.parametrize(("name", "kwargs"), FORMS, ids=str)
def test_episodes_equal_those_of_single_environments(name, kwargs, settings):
    settings = settings | {"info_keys": ["square"], "reward_scale": 0.5}
    expected = episodes_of(config_of("Walk", **settings))
    assert {episode[-1][6] for each in expected for episode in each} == {True, False}
    assert episodes_of(config_of(name, kwargs, **settings)) == expected


@pytest.mark.parametrize("mode", MODES)
def test_selfplay_stores_the_same_episodes(mode):
    def stored(*settings):
        config = compose(
            [
                *("env=cartpole", "env.return_bounds=null", "env.id=Walk", "debug=smoke"),
                *("env.reward_scale=1", "env.stochastic=false", "env.previous_action=false"),
                *("search.min_value_range=0.01", "search.gumbel_scale=0", "targets.discount=0.9"),
                *settings,
            ]
        )
        selfplay = Builder.of(config).selfplay()
        segments = [segment for _ in range(30) for segment in selfplay.play(0)]
        assert selfplay.totals.games == len(segments)
        assert selfplay.totals.env_steps == 30 * 4  # with idle steps, which alone pay nothing
        num_moves = selfplay.totals.rewarded_steps
        assert num_moves - sum(each.has_action.sum() for each in segments) < 4 * 6
        return segments[:12]

    single = stored(f"env.factory={MODULE}:Walk")
    batched = stored(f"env.factory={MODULE}:Walks", f"env.kwargs.mode={mode}")
    for ours, theirs in zip(batched, single, strict=True):
        for field in fields(ours):
            np.testing.assert_array_equal(getattr(ours, field.name), getattr(theirs, field.name))


class Highest:
    """Plays the highest legal action."""

    def act(self, observation, legal, states):
        return 2 - legal[:, ::-1].argmax(axis=1)


@pytest.mark.parametrize("limit", [None, 3])
@pytest.mark.parametrize("mode", MODES)
def test_evaluation_counts_only_real_episodes(mode, limit):
    def evaluated(name, kwargs):
        with closing(make_env(config_of(name, kwargs, max_episode_steps=limit), 2)) as env:
            return evaluate_episodes(env, Highest(), episodes=5, seed=0)

    assert evaluated("Walks", {"mode": mode}) == evaluated("Walk", {})


@pytest.mark.parametrize(("name", "kwargs"), FORMS[:9], ids=str)
def test_single_view_ends_with_the_last_observation(name, kwargs):
    def played(env):
        (_, info), results = env.reset(seed=0), []
        while not (results and any(results[-1][2:])):
            observation, *rest, info = env.step(int(np.argmax(info["action_mask"])))
            results.append((observation.tolist(), *rest))
        return results

    assert played(make_single(config_of(name, kwargs))) == played(simulators.Walk())


def test_ids_open_their_vector_entry_point():
    assert make_spec(GymConfig(id=f"{MODULE}:OnlyBatched-v0", name="")).is_batched
    cartpole = GymConfig(id="CartPole-v1", name="CartPole")
    assert not make_spec(cartpole).is_batched
    batched = replace(cartpole, vectorization="vector_entry_point")
    assert (make_spec(batched).is_batched, make_spec(batched).max_episode_steps) == (True, 500)
    assert check_env(batched) == []
    assert "batched simulator" in copy_problem(batched)


@pytest.mark.parametrize(
    ("config", "message"),
    [
        (config_of("WithoutFinalObservation", {"mode": "SameStep"}), 'no "final_obs"'),
        (config_of("Walks", {"mode": "SameStep", "declared": False}), "autoreset_mode"),
        (config_of("Walks", {"mode": "Disabled", "declared": False}), "autoreset_mode"),
        (config_of("Walks", action_repeat=2), "env.action_repeat=2"),
        (config_of("Walks", num_players=2), "env.num_players=2"),
        (config_of("Walks", max_restarts=1), "env.max_restarts=1"),
        (config_of("Walks", staggered=True), "env.staggered=true"),
        (config_of("normalized"), "NormalizeObservation keeps running statistics"),
        (config_of("Walk", vectorization="vector_entry_point"), "returned a single environment"),
        (GymConfig(id="Acrobot-v1", name="", vectorization="vector_entry_point"), "entry point"),
    ],
)
def test_unsupported_simulators_are_explained(config, message):
    assert message in "\n".join(check_env(config))


@pytest.mark.parametrize(
    "space",
    [
        spaces.Box(20, 300, (3,)),
        spaces.Box(0, 255, (5, 6, 3), np.uint8),
        spaces.Discrete(4, start=2),
        spaces.Dict(a=spaces.Box(-50, 50, (2, 2)), b=spaces.Discrete(3)),
        spaces.Tuple([spaces.MultiDiscrete([2, 3]), spaces.MultiBinary(2)]),
        spaces.Dict(image=spaces.Box(0, 255, (5, 6, 3), np.uint8), speed=spaces.Box(0, 1, (2,))),
    ],
    ids=str,
)
def test_batches_of_observations_convert_like_single_ones(space):
    config = GymConfig(id="", name="", structured_observations=True)
    frames, batch = make_frames(space, spaces.Discrete(2), config), batch_space(space, 4)
    observations = batch.sample()
    expected = np.array([frames.frame(each) for each in iterate(batch, observations)])
    found = batch_frames(frames, observations, 4)
    np.testing.assert_array_equal(found, expected.astype(frames.frame_dtype), strict=True)


@pytest.mark.parametrize(
    "space",
    [spaces.Discrete(3, start=-1), spaces.Box(-2, 6, (2, 2)), spaces.MultiDiscrete([2, 3])],
    ids=str,
)
def test_batches_of_actions_convert_like_single_ones(space):
    actions = GymActions("", space)
    legal = np.ones((4, actions.num_actions), bool)
    chosen = actions.form.random_moves(legal, np.random.default_rng(0))
    expected = [actions.to_env(action) for action in chosen.tolist()]
    np.testing.assert_array_equal(batch_actions(actions, chosen), expected)
    assert all(action in space for action in expected)


@pytest.mark.medium
def test_run_trains_resumes_and_plays(tmp_path, caplog):
    run = muzero.train(*QUIET, f"run_dir={tmp_path}/run", env=simulators.Walks)
    assert load_config(run.folder).network.has_action_values
    with caplog.at_level(logging.INFO):
        muzero.train(f"resume={run.folder}", "learner.num_steps=24")
    assert "cannot be replayed one by one" in caplog.text
    agent = muzero.load_agent(run.folder)
    assert agent.choose(*agent.make_env().reset(seed=0)).action in (1, 2)


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings",
    [
        ("runtime.overlap=true",),
        ("algorithm=latent",),
        pytest.param(("runtime=ray",), marks=pytest.mark.ray),
    ],
    ids=str,
)
def test_other_runtimes_and_algorithms_train_and_export(tmp_path, settings):
    cartpole = ("env=gym", "env.id=CartPole-v1", "env.vectorization=vector_entry_point")
    run = muzero.train(*QUIET, *cartpole, *settings, f"run_dir={tmp_path}/run")
    muzero.export_agent(run.folder, tmp_path / "agent")
    observation, _ = gymnasium.make("CartPole-v1").reset(seed=0)
    assert muzero.load_agent(tmp_path / "agent").choose(observation).action in (0, 1)
