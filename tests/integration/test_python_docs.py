"""The snippets of README.md and docs/agents.md run, with fewer learner steps."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
SMALL = '"debug=smoke", "learner.num_steps=4", "runtime.overlap=false", "logger.tensorboard=false")'


def snippets(page: str, until: str = "## Documentation") -> str:
    text = (ROOT / page).read_text(encoding="utf-8").partition(until)[0]
    blocks = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    return "\n".join(block for block in blocks if "muzero" in block or "run" in block)


def test_readme(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    code = snippets("README.md").split("from mcts import")[0]
    assert code.count('"learner.num_steps=2000")') == 1
    exec(code.replace('"learner.num_steps=2000")', SMALL), found := {})
    assert found["move"].visits[found["move"].action] > 0
    assert Path("curves.svg").read_text().startswith("<svg")


@pytest.mark.medium
def test_python_guide(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    code = snippets("docs/agents.md", until="## Solve an instance")
    assert code.count('"debug=smoke")') == 1
    exec(code.replace('"debug=smoke")', SMALL), found := {})
    assert found["terminated"] and not found["info"]["action_mask"].any()
    assert found["longer"].metrics["learner_step"][-1] == 30
    assert Path("curves.svg").is_file()
