import builtins
import subprocess
import sys

import pytest

from muzero.config.environments import AtariConfig, EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs import make_env, make_spec


@pytest.mark.parametrize(
    ("config", "message"),
    [
        (EnvConfig(kind="chess", name="x"), "env.kind='chess' must be one of open_spiel, gym"),
        (GymConfig(id="x", name="x", vectorization="no"), "vectorization is 'no'; it must be sync"),
        (
            GymConfig(id="x", name="x", num_players=3),
            "env.num_players is 3; it must be at least 1 and at",
        ),
        (
            AtariConfig(game="pong", name="x", noop_max=-1),
            "env.noop_max is -1; it must be at least 0",
        ),
    ],
)
def test_configs_built_in_python_are_validated(config, message):
    for make in (make_spec, lambda config: make_env(config, 1)):
        with pytest.raises(ValueError, match=message):
            make(config)


def test_batch_size_must_be_positive():
    with pytest.raises(ValueError, match="batch_size=0 must be at least 1"):
        make_env(OpenSpielConfig(game="tic_tac_toe", name="x"), 0)


@pytest.mark.parametrize(
    "config",
    [OpenSpielConfig(game="connect_four", name="x"), GymConfig(id="CartPole-v1", name="x")],
)
def test_make_spec_matches_the_environment(config):
    env = make_env(config, 1)
    assert make_spec(config) == env.spec
    env.close()


@pytest.mark.parametrize(
    ("config", "unwanted"),
    [
        ("OpenSpielConfig(game='tic_tac_toe', name='x')", ["gymnasium", "ale_py", "torch"]),
        ("GymConfig(id='CartPole-v1', name='x')", ["pyspiel", "open_spiel", "ale_py", "torch"]),
    ],
)
def test_an_environment_imports_only_what_it_needs(config, unwanted):
    program = (
        "import sys; from muzero.config.schema import *; from muzero.envs import make_env; "
        f"make_env({config}, 1).reset(0); print([name for name in {unwanted} if name in "
        "sys.modules])"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert done.stdout.strip() == "[]"


@pytest.mark.parametrize(
    ("config", "package", "message"),
    [
        (
            AtariConfig(game="pong", name="x"),
            "ale_py",
            r'ale_py, which is missing: pip install "\.\[atari\]" in a clone',
        ),
        (
            GymConfig(id="CartPole-v1", name="x"),
            "gymnasium",
            "gymnasium, which is missing: pip install gymnasium",
        ),
    ],
)
def test_a_missing_package_names_what_to_install(config, package, message, monkeypatch):
    real = builtins.__import__

    def without(name, *args, **kwargs):
        if name.partition(".")[0] == package:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        return real(name, *args, **kwargs)

    for name in [
        name for name in sys.modules if name.startswith(("muzero.envs.gym.", "muzero.envs.atari"))
    ]:
        monkeypatch.delitem(sys.modules, name)
    monkeypatch.setattr(builtins, "__import__", without)
    with pytest.raises(ValueError, match=message):
        make_env(config, 1)


@pytest.mark.parametrize(("package", "extra"), [("Box2D", "box2d"), ("MuJoCo", "mujoco")])
def test_a_missing_simulator_names_its_extra(monkeypatch, package, extra):
    import gymnasium

    def make(*args, **kwargs):
        raise gymnasium.error.DependencyNotInstalled(
            f'{package} is not installed, run `pip install "gymnasium[{extra}]"`'
        )

    monkeypatch.setattr(gymnasium, "make", make)
    with pytest.raises(ValueError, match=rf'pip install "\.\[{extra}\]"'):
        make_env(GymConfig(id="CartPole-v1", name="x"), 1)


@pytest.mark.parametrize("missing", ["shimmy", "dm_control"])
def test_a_missing_control_suite_names_its_extra(monkeypatch, missing):
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None if name == missing else name)
    with pytest.raises(ValueError, match=r'pip install "\.\[dmcontrol\]".*--no-deps dm-control'):
        make_env(GymConfig(id="shimmy:dm_control/walker-walk-v0", name="x"), 1)
