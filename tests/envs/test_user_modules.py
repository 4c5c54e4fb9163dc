"""Modules that a setting names, imported from wherever Python was started."""

import subprocess
import sys

import pytest

GAME = "import gymnasium\ngymnasium.register('Own-v0', 'own:Game')\n"
SHOW = (
    "from muzero.envs.user_modules import import_user_module; "
    "import_user_module('own', 'env.id=own:Own-v0'); "
    "import gymnasium; print(gymnasium.spec('Own-v0').id)"
)


@pytest.mark.parametrize("way", [["-"], ["-c", SHOW], ["script.py"], ["own.py"]], ids=str)
def test_module_in_the_working_directory_is_found(tmp_path, way):
    (tmp_path / "own.py").write_text(GAME + (SHOW if way == ["own.py"] else ""))
    (tmp_path / "script.py").write_text(SHOW)
    done = subprocess.run(
        [sys.executable, *way],
        input=SHOW if way == ["-"] else None,
        cwd=tmp_path,
        capture_output=True,
        text=True,
        check=False,
    )
    assert (done.returncode, done.stdout) == (0, "Own-v0\n"), done.stderr
