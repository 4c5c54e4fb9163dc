"""Every adapter and algorithm meets every quirk, or is rejected with a reason."""

import ast
import re
from pathlib import Path

import gymnasium
import numpy as np
import pytest

pytest.importorskip("pettingzoo")

import muzero.envs
from muzero.config import algorithms
from tests.conformance import table
from tests.conformance.libraries import PoolOf
from tests.conformance.quirks import QUIRKS
from tests.conformance.runs import command, start, warnings_of
from tests.conformance.table import CELLS, IMPOSSIBLE, REJECTED, SUPPORTED, WARNED, exemption

CASES = {f"{cell}-{name}": (cell, quirk) for cell in SUPPORTED for name, quirk in QUIRKS.items()}


@pytest.mark.medium
@pytest.mark.usefixtures("small_tasks")
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=quirk.marks)
        for name, (_, quirk) in CASES.items()
        if not exemption(IMPOSSIBLE, name)
    ],
)
def test_quirk(name, tmp_path):
    cell, (check, units, _) = CASES[name]
    assert start(*command(cell, **units)).algorithm.name == cell.algorithm
    if warned := exemption(WARNED, name):
        with pytest.raises(AssertionError):
            check(cell, tmp_path, units)
        warning = re.search(warned.message, warnings_of(*command(cell, **units)))
        assert warning and not re.search(warned.message, warnings_of(*command(cell)))
        return
    check(cell, tmp_path, units)


def rejections():
    """Yields the rejected cells, of which only the first with each reason is a quick test."""
    for row in REJECTED:
        for number, cell in enumerate(each for each in CELLS if exemption(REJECTED, each) is row):
            yield pytest.param(cell, marks=[pytest.mark.slow] if number else [], id=str(cell))


@pytest.mark.usefixtures("small_tasks")
@pytest.mark.parametrize("cell", list(rejections()))
def test_rejection_gives_its_reason_and_advice_that_works(cell):
    message, settings = exemption(REJECTED, cell).message, list(command(cell))
    with pytest.raises(ValueError, match=message) as raised:
        start(*settings)
    for advice in re.search(message, str(raised.value)).groups():
        if advice.startswith("remove "):
            settings.remove(advice.removeprefix("remove "))
            assert start(*settings).algorithm.name != cell.algorithm
        else:
            settings[settings.index(f"algorithm={cell.algorithm}")] = advice
            assert f"algorithm={start(*settings).algorithm.name}" == advice


def test_table_has_every_algorithm():
    names = {row.name for row in algorithms.ALGORITHMS.values()}
    assert {name for name, _ in table.ALGORITHMS} == names
    assert {cell.algorithm for cell in SUPPORTED} == names


def is_adapter(node):
    """Whether a class steps environments: as a `BatchedEnv`, a `SeatGame` or for Gymnasium."""
    methods, bases = {getattr(x, "name", "") for x in node.body}, list(map(ast.unparse, node.bases))
    is_concrete = not re.search(r"Protocol|ABC|Wrapper", " ".join(bases)) and node.name[0] != "_"
    return is_concrete and methods & {"step", "_step"} and (bases or "restore" in methods)


def test_table_has_every_adapter():
    found = {
        node.name
        for path in Path(muzero.envs.__file__).parent.rglob("*.py")
        for node in ast.parse(path.read_text(encoding="utf-8")).body
        if isinstance(node, ast.ClassDef) and is_adapter(node)
    }
    covered = {name for adapter in table.ADAPTERS.values() for name in adapter.classes}
    assert found == covered | table.OTHER_CLASSES.keys()
    assert {cell.adapter for cell in SUPPORTED} == set(table.ADAPTERS)


def test_every_exemption_applies_to_a_cell():
    for rows, names in ((REJECTED, CELLS), (WARNED, CASES), (IMPOSSIBLE, CASES)):
        assert {exemption(rows, name) for name in names} == {None, *rows}


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*precision lowered")
def test_pool_of_environments_behaves_like_envpool():
    def events(pool):
        found, both, second = [pool.reset()[1]["env_id"].tolist()], np.int32([0, 1]), np.int32([1])
        for number, ids in enumerate([both, both, both, second, both, both, both, both]):
            if number == 5:
                found.append(pool.reset(second)[1]["env_id"].tolist())
            observation, *results, info = pool.step(np.ones(len(ids), np.int32), ids)
            is_start = np.abs(observation[:, 1]) <= 0.05
            found.append([each.tolist() for each in (is_start, *results, info["env_id"])])
        return found

    envpool = pytest.importorskip("envpool")
    real = envpool.make_gymnasium("CartPole-v1", num_envs=2, max_episode_steps=3)
    envs = [gymnasium.make("CartPole-v1", max_episode_steps=3) for _ in range(2)]
    assert events(PoolOf(envs)) == events(real)
