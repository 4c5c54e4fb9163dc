"""Runs saved by release 18f48a9, and the Python interface that it added, keep working."""

from pathlib import Path

import numpy as np
import pytest

import muzero
from muzero.config.store import load_config
from tests.promises.archives import unpack
from tests.typed import type_command


@pytest.fixture
def runs(tmp_path: Path) -> Path:
    """`tictactoe_league`, stopped at learner step 20, and `exported_pendulum`."""
    return unpack("format_1_18f48a9.tar.gz", tmp_path)


def test_agents_play_as_they_did(runs: Path) -> None:
    """The expected numbers were printed by 18f48a9."""
    match = type_command("muzero-evaluate", "run=tictactoe_league", "games=4", folder=runs).result
    assert (match["wins"], match["draws"], match["losses"]) == (0, 1, 3)
    played = type_command("muzero-evaluate", "run=exported_pendulum", "games=4", folder=runs).result
    assert played["scores"] == pytest.approx([-245.305, -249.270, -381.816, -378.880], abs=0.5)


def test_league_run_resumes_from_python_with_its_saved_behaviour(runs: Path) -> None:
    folder = runs / "tictactoe_league"
    steps = list(muzero.Run(folder).metrics["learner_step"])
    run = muzero.train(f"resume={folder}", "learner.num_steps=30", "logger.progress=none")
    assert list(run.metrics["learner_step"]) == [*steps, 25, 30]
    assert run.metrics["league/players"][-1] >= 1
    assert load_config(folder).league.matchmaking == "squared"
    run.plot("learner/loss", x="time/elapsed_seconds").save(runs / "curves.svg")
    assert "<svg" in (runs / "curves.svg").read_text() and run.report.is_file()

    agent, env = run.agent(num_simulations=8), muzero.make_env("tictactoe")
    observation, info = env.reset(seed=1)
    assert {"action_mask", "to_play", "state"} <= info.keys()
    move = agent.choose(observation, info)
    assert sum(move.visits.values()) == 8 and sum(move.policy.values()) == pytest.approx(1)
    assert abs(move.value) <= 1 and move.tree.outline(depth=2)
    assert list(agent.act([info["state"]])) == [move.action]
    assert env.step(move.action)[4]["to_play"] == 1


def test_exported_agent_acts_in_its_environment(runs: Path) -> None:
    agent, env = muzero.load_agent(runs / "exported_pendulum"), muzero.make_env("Pendulum-v1")
    agent.reset()
    action = agent.choose(*env.reset(seed=1)).action
    assert env.action_space.contains(np.asarray(action, np.float32))
