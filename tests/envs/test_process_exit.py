"""Process behavior of environments: starting subprocesses, and exiting cleanly."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow

UNGUARDED = """
import sys
import gymnasium
from gymnasium.envs.classic_control import CartPoleEnv
from muzero.config.environments import GymConfig
from muzero.envs.registry import make_env

class Own(CartPoleEnv):
    pass

gymnasium.register("Own-v0", Own)
print("script runs", flush=True)
env = make_env(GymConfig(id=sys.argv[1], name="own", vectorization="async"), 2)
print(env.reset(0).frame.shape)
env.close()
"""

ATARI = """
from muzero.config.environments import AtariConfig
from muzero.envs.registry import make_env
from muzero.host.garbage import spare_collections

spare_collections()
for closes in (True, False):
    cycle = [make_env(AtariConfig(name="pong", game="pong"), 1)]
    cycle.append(cycle)
    if closes:
        cycle[0].close()
"""


def run(folder, source, *arguments):
    (folder / "script.py").write_text(source)
    command = [sys.executable, "script.py", *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True)


@pytest.mark.parametrize("environment_id", ["CartPole-v1", "Own-v0", "script:Own-v0"])
def test_script_without_main_guard_runs_once(environment_id, tmp_path):
    assert run(tmp_path, UNGUARDED, environment_id).stdout == "script runs\n(2, 4)\n"


def test_atari_leaves_no_native_objects_at_exit(tmp_path):
    pytest.importorskip("ale_py")
    assert "nanobind" not in run(tmp_path, ATARI).stderr
