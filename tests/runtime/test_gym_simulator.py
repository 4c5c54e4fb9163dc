"""`search.dynamics=rules` in Gymnasium environments, from training to the agent's API."""

import numpy as np
import pytest

import muzero
from muzero.cli.check_env import main as check_env
from muzero.config.compose import compose
from muzero.config.store import load_config
from muzero.envs.gym import copy_plan
from muzero.envs.registry import make_env
from muzero.evaluation.episodes import evaluate_episodes
from muzero.play.analyst import Analyst, RunCheckpoints
from muzero.play.episode import Episode
from muzero.runtime.assembly.components import Builder
from muzero.train.resolve.order import complete
from tests.envs.copyable_envs import MODULE, Nim, Walk

RULES = ("env=gym", "search.dynamics=rules", "runtime.device=cpu")
QUICK = ("debug=smoke", "runtime.overlap=false", "logger.progress=none", "learner.num_steps=2")


def settings(name, *more):
    return [*RULES, f"env.id={name}", f"env.factory={MODULE}:{name}", *more]


def test_search_cannot_call_a_coin():
    config = complete(compose(settings("Coin", "replay.min_size=50", "env.max_episode_steps=20")))
    assert (config.env.stochastic, config.network.num_chance_codes) == (True, 0)
    config.search.num_chance_samples = 2
    agent = Builder.of(config).agent(4, 2)
    report = evaluate_episodes(make_env(config.env, 4), agent, episodes=4, seed=0)
    assert 5 < report["mean"] < 15


def test_draws_made_in_advance_are_rejected():
    with pytest.raises(ValueError, match="would show it hidden information"):
        complete(compose(settings("Coin", "env.kwargs.source=deck", "replay.min_size=50")))


def test_search_does_not_step_past_a_truncation():
    config = compose(settings("Walk", "env.kwargs.truncate_at=5", "targets.discount=0.9"))
    env = make_env(config.env, 1)
    step, agent = env.reset(0), Builder.of(config).agent(1, 200)
    assert agent.judge(step.frame, step.legal, env.states([0]))[1] == 0.0
    config.env.kwargs["truncate_at"] = 6
    env = make_env(config.env, 1)
    assert agent.judge(env.reset(0).frame, step.legal, env.states([0]))[1] > 0.0


@pytest.fixture(scope="module")
def nim(tmp_path_factory):
    run_dir = tmp_path_factory.mktemp("nim") / "run"
    muzero.train(*settings("Nim", "env.num_players=2", *QUICK, f"run_dir={run_dir}"))
    return run_dir


@pytest.mark.medium
def test_agent_solves_nim_from_every_kind_of_state(nim):
    agent = muzero.load_agent(nim, num_simulations=150)
    env = agent.make_env()
    first = env.reset(seed=0)
    observation, *_, info = env.step(0)  # the opponent has 6 stones left
    assert agent.choose(observation, info).action == 1
    assert agent.choose(*first).action == 2  # from a snapshot, although the game has moved on
    games = [Nim(5), Nim(6), Nim(7)]
    observations, infos = zip(*(game.reset() for game in games), strict=True)
    assert agent.choose(observations[0], infos[0], env=games[0]).action == 0
    assert agent.act(list(observations), states=games, to_play=[0] * 3).tolist() == [0, 1, 2]
    assert [game.left for game in games] == [5, 6, 7]
    with pytest.raises(ValueError, match="`env` to choose"):
        agent.choose(observations[0], infos[0])


def test_play_page_searches_the_watched_environment(nim):
    analyst = Analyst(Builder.of(load_config(nim)), RunCheckpoints(nim))
    episode = Episode(analyst, step=2, num_simulations=150)
    episode.advance(episode.version)
    episode.close()
    assert episode.actions == [2]


def test_search_repeats_actions_in_an_environment_of_the_caller(tmp_path):
    muzero.train(*settings("Walk", "env.action_repeat=6", *QUICK, f"run_dir={tmp_path / 'run'}"))
    env = Walk()
    choice = muzero.load_agent(tmp_path / "run", num_simulations=2).choose(*env.reset(), env=env)
    assert choice.tree.reward.max() == pytest.approx(1.0)


def test_continuous_actions_are_searched_with_true_rewards():
    config = compose([*RULES, "env.id=Pendulum-v1", "targets.discount=0.9"])
    env = make_env(config.env, 2)
    step, agent = env.reset(0), Builder.of(config).agent(2, 1)
    actions, values = agent.judge(step.frame, step.legal, env.states([0, 1]))
    # A new network values the next state at 0, so the Q-value is the reward.
    np.testing.assert_allclose(values, env.step(actions).reward, rtol=1e-5)


@pytest.mark.medium
def test_checker_reports_copies_only_if_the_search_needs_them(capsys):
    check_env(settings("Walk"))
    assert "search.dynamics=rules works" in capsys.readouterr().out
    check_env(settings("LockedWalk", "search.dynamics=learned"))
    assert "search.dynamics=rules" not in capsys.readouterr().out
    with pytest.raises(SystemExit):
        check_env(settings("LockedWalk"))
    assert "cannot copy LockedWalk" in capsys.readouterr().out


@pytest.mark.parametrize("stochastic", ["null", "false"])
def test_new_run_checks_copies_over_a_whole_episode(stochastic):
    given = settings("RestartingTimed", f"env.stochastic={stochastic}", "env.action_repeat=1")
    with pytest.raises(ValueError, match="at step 400 of an episode"):
        complete(compose([*given, "replay.min_size=50", "selfplay.num_games=2"]))


def test_selfplay_spot_checks_copies(monkeypatch):
    given = settings("Walk", "targets.discount=0.9", "selfplay.num_games=4", "debug=smoke")
    selfplay = Builder.of(compose(given)).selfplay()
    monkeypatch.setattr(Walk, "__deepcopy__", lambda self, memo: _new_walk(), raising=False)
    monkeypatch.setattr(copy_plan, "_is_plain", copy_plan._is_plain.__wrapped__)  # it is cached
    with pytest.raises(ValueError, match="of the episode with seed"):
        [selfplay.play(0) for _ in range(50)]


def _new_walk():
    env = Walk()
    env.reset(seed=0)
    return env


@pytest.mark.medium
@pytest.mark.parametrize("effect", ["truncates", pytest.param("pays", marks=pytest.mark.slow)])
def test_missing_rewards_are_reported_once(effect, tmp_path, caplog, capsys):
    given = settings("Timed", f"env.kwargs.effect={effect}", "env.kwargs.limit=2")
    given += ["env.kwargs.length=3", "search.dynamics=learned", "env.action_repeat=1"]
    run = muzero.train(*given, *QUICK, f"run_dir={tmp_path / 'run'}")
    muzero.train(f"resume={run.folder}", "learner.num_steps=3")
    assert caplog.text.count("every reward was 0") == (effect != "pays")
    check_env(given)
    assert ("WARNING: Timed: every reward was 0" in capsys.readouterr().out) == (effect != "pays")


def test_environments_in_subprocesses_are_rejected():
    with pytest.raises(ValueError, match=r"set env\.vectorization to sync"):
        compose(settings("Walk", "env.vectorization=async"))
