"""The published description works without the repository around it."""

import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[2]
HOME = "https://example.org/owner/name"


def test_release_has_absolute_links_and_project_urls(tmp_path):
    for name in ("README.md", "pyproject.toml"):
        shutil.copy(ROOT / name, tmp_path)
    command = [sys.executable, ROOT / "scripts/prepare_release.py", HOME, "v1"]
    subprocess.run(command, cwd=tmp_path, check=True)
    readme = (tmp_path / "README.md").read_text()
    assert re.findall(r"\]\((?!https://).*?\)", readme) == []
    assert f"({HOME}/raw/v1/docs/images/" in readme and f"({HOME}/blob/v1/LICENSE)" in readme
    assert "not on PyPI" not in readme and "pip install muzero-trainer" in readme
    project = tomllib.loads((tmp_path / "pyproject.toml").read_text())["project"]
    assert project["urls"]["Source"] == HOME
