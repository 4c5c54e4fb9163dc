"""`muzero-inspect` on unusual games; tests/integration/test_commands.py covers the usual ones."""

from pathlib import Path

import pytest

from muzero.cli.inspect import InspectArguments, inspect
from muzero.config.compose import compose
from tests.runtime.runs import save_untrained


def test_tree_of_a_game_that_starts_with_chance(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    config = compose(["env=2048", "network=mlp"])
    save_untrained(config, tmp_path)
    inspect(InspectArguments(run=str(tmp_path), show="tree", simulations=8), [])
    output = capsys.readouterr().out
    assert "player 0 to move" in output
    (variation,) = (line for line in output.splitlines() if line.startswith("principal variation"))
    names = variation.split(": ")[1].replace("outcome ", "outcome").split()
    assert names[0] in ("Up", "Right", "Down", "Left") and names[1].startswith("outcome")
