"""`muzero.train` takes a function that makes the environment."""

import pickle

import gymnasium
import pytest
from gymnasium.envs.classic_control import CartPoleEnv

import muzero
from muzero.config.downloaded import ALLOW_VARIABLE, MARKER
from muzero.config.environments import GymConfig
from muzero.config.store import load_config
from muzero.envs.named_objects import name_of
from muzero.envs.registry import make_spec
from muzero.host import user_code
from tests.extending.networks import IN_PROCESS

QUICK = (*IN_PROCESS, "env.stochastic=false", "env.reward_scale=0.1", "env.action_repeat=1")


def short_cartpole(limit=9):
    return gymnasium.wrappers.TimeLimit(CartPoleEnv(), limit)


def limited_to(limit):
    return lambda: gymnasium.make("CartPole-v1", max_episode_steps=limit)


def limit_of(factory_name):
    return make_spec(GymConfig(id="x", name="x", factory=factory_name)).max_episode_steps


@pytest.fixture
def forget(monkeypatch):
    """Makes this process know as few definitions as a new one."""

    def clear():
        for name, empty in (("_OBJECTS", {}), ("_SERIALIZED", {}), ("_RECEIVED", set())):
            monkeypatch.setattr(user_code, name, empty)

    return clear


def test_function_is_saved_by_name_and_gets_kwargs(tmp_path, monkeypatch):
    run = muzero.train(*QUICK, "env.kwargs.limit=5", f"run_dir={tmp_path}/a", env=short_cartpole)
    config = load_config(run.folder).env
    assert config.factory == f"{__name__}:short_cartpole"
    assert make_spec(config).max_episode_steps == 5
    agent = run.agent()
    assert agent.choose(*agent.make_env().reset()).action in (0, 1)

    (run.folder / MARKER).touch()
    monkeypatch.delenv(ALLOW_VARIABLE, raising=False)
    with pytest.raises(ValueError, match=f"export {ALLOW_VARIABLE}={__name__}$"):
        run.agent()


def test_lambda_is_given_again_to_resume_in_a_new_process(tmp_path, forget):
    run = muzero.train(*QUICK, f"run_dir={tmp_path}/a", env=limited_to(6))
    forget()
    with pytest.raises(ValueError, match=r"pass it to muzero\.train"):
        muzero.train(f"resume={run.folder}")
    run = muzero.train(f"resume={run.folder}", "learner.num_steps=6", env=limited_to(6))
    assert run.metrics["learner_step"][-1] == 6


def test_two_lambdas_are_kept_apart():
    first, second = name_of(limited_to(3)), name_of(limited_to(4))
    assert (limit_of(first), limit_of(second)) == (3, 4)


def test_pickled_config_carries_a_lambda_to_another_process(forget):
    sent = pickle.dumps(GymConfig(id="x", name="x", factory=name_of(limited_to(7))))
    forget()
    assert make_spec(pickle.loads(sent)).max_episode_steps == 7


def test_wrong_factories_are_explained():
    with pytest.raises(ValueError, match="Pass the class itself"):
        muzero.train(env=CartPoleEnv())
    with pytest.raises(ValueError, match="returned int"):
        limit_of(name_of(lambda: 1))


@pytest.mark.parametrize(
    ("make", "advice"),
    [
        (lambda: gymnasium.make("Acrobot-v1"), r"env=lambda: gymnasium.make\('Acrobot-v1'\)"),
        (lambda: gymnasium.make_vec("CartPole-v1", 2), "makes a single new one"),
        (lambda: gymnasium.spec("Acrobot-v1"), "'env=gym', 'env.id=Acrobot-v1'"),
        (lambda: "CartPole-v1", "'env=gym', 'env.id=CartPole-v1'"),
        (lambda: pytest.importorskip("tests.envs.aec_games").wrapped_four(), r"env=\w+\.env\)"),
        (lambda: gymnasium, r"the module gymnasium\. Pass its function"),
    ],
)
def test_wrong_ways_to_pass_an_environment_show_the_right_one(make, advice):
    with pytest.raises(ValueError, match=advice):
        muzero.train(make())
    with pytest.raises(ValueError, match=advice):
        muzero.train("resume=nowhere", env=make())


def test_positional_class_is_directed_to_the_keyword():
    with pytest.raises(ValueError, match=r"muzero\.train\(env=CartPoleEnv\)"):
        muzero.train(CartPoleEnv)


def test_function_that_returns_one_instance_is_rejected(tmp_path):
    env = CartPoleEnv()
    with pytest.raises(ValueError, match="returns the same environment at every call"):
        muzero.train(*QUICK, f"run_dir={tmp_path}/a", env=lambda: gymnasium.Wrapper(env))
