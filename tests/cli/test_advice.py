"""The advice in error messages works when it is typed as printed."""

import ast
import re
import shlex
import tomllib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import gymnasium
import numpy as np
import pytest

from muzero.cli.arguments import show
from muzero.cli.hydra_main import hydra_main
from muzero.config.compose import compose
from muzero.config.schema import Config
from muzero.config.store import (
    FIXED_SECTIONS,
    NEVER_FIXED,
    config_groups,
    explain_value,
    plain_settings,
    save_config,
)
from muzero.config.suggest import _REPLACED, explain_unknown, setting_names
from tests.typed import run_as_command, type_command

ROOT = Path(__file__).parents[2]


class Link(gymnasium.Env):
    """A simulator whose connection lasts for 70 steps."""

    action_space = gymnasium.spaces.Discrete(2)
    observation_space = gymnasium.spaces.Box(0, 1, (1,), np.float32)
    age = 0

    def reset(self, *, seed=None, options=None):
        super().reset(seed=seed)
        return np.zeros(1, np.float32), {}

    def step(self, action):
        self.age += 1
        if self.age > 70:
            raise ConnectionError("the simulator has hung up")
        return np.array([action], np.float32), float(action), False, False, {}


def advice(pattern: str, message: str) -> list[str]:
    """Splits the advice into arguments as a shell would."""
    found = re.search(pattern, message, re.MULTILINE)
    assert found, message
    return shlex.split(found[1])


def config_from(arguments: list[str], folder: Path) -> Config:
    """Types `muzero-train` with a task that only records its config."""
    seen: list[Config] = []
    run_as_command(lambda: hydra_main(seen.append), "muzero-train", *arguments, folder=folder)
    return seen[0]


@pytest.mark.medium
def test_advice_after_a_failed_run_finishes_it(tmp_path, monkeypatch):
    spec = gymnasium.envs.registration.EnvSpec("Link-v0", Link, max_episode_steps=10)
    monkeypatch.setitem(gymnasium.registry, spec.id, spec)
    start = [
        *("experiment=cartpole", "env.id=Link-v0", "debug=smoke", "learner.num_steps=80"),
        *("runtime.overlap=false", "evaluation.interval=0", "run_dir=Ann's run (1)"),
    ]
    failed = type_command("muzero-train", *start, folder=tmp_path, status=2).err
    occupied = type_command("muzero-train", *start, folder=tmp_path, status=2).err
    resume = advice(r"\b(muzero-train .*resume=.*)$", failed)
    assert advice(r"continue it with (.*), or", occupied) == resume[1:]
    setting = advice(r"(env\.max_restarts=\d+)", failed)
    finished = type_command(*resume, *setting, folder=tmp_path)
    assert finished.result["learner_step"] == 80
    evaluate = advice(r"\b(muzero-evaluate .*)$", finished.out)
    assert type_command(*evaluate, folder=tmp_path).result["learner_step"] == 80
    assert (
        "80" in type_command(*advice(r"\b(muzero-inspect .*)$", finished.out), folder=tmp_path).out
    )


@pytest.mark.parametrize(
    ("mistake", "pattern", "name"),
    [
        ("hex", r"write (.*)$", "hex"),
        ("CartPole-v1", r"write (.*)$", "CartPole-v1"),
        ("env=ALE/SpaceInvaders-v5", r"use (env=.*)$", "space_invaders"),
        ("env=Acrobot-v1", r"use (env=.*)$", "Acrobot-v1"),
        ("env=breakthrough", r"use (env=open_spiel [^,]*)", "breakthrough"),
        ("experiment=conect_four", r"did you mean ([^? ]*)", "connect_four"),
    ],
)
def test_advice_after_a_mistyped_command_selects_the_game(tmp_path, mistake, pattern, name):
    message = type_command("muzero-train", mistake, folder=tmp_path, status=2).err
    assert compose(advice(pattern, message)).env.name == name


@pytest.mark.medium
def test_every_setting_that_is_not_fixed_can_be_given_with_resume(tmp_path):
    """Errors during a run advise these, whichever kind of environment and runtime the run has."""
    saved = compose(["experiment=cartpole", "runtime=ray"])
    save_config(saved, tmp_path / "run")
    overrides = [
        f"{section}.{name}={show(value)}"
        for section, settings in plain_settings(saved).items()
        if isinstance(settings, dict)
        for name, value in settings.items()
        if (section not in FIXED_SECTIONS or f"{section}.{name}" in NEVER_FIXED)
        and not isinstance(value, dict)
    ]
    resumed = config_from(["resume=run", *overrides], tmp_path)
    assert len(overrides) > 100 and replace(resumed, run_dir=saved.run_dir, resume=None) == saved


def messages() -> Iterator[tuple[str, str]]:
    """Yields the location and text of each string in the package, with `{}` for values."""
    for path in sorted((ROOT / "muzero").rglob("*.py")):
        pending = [ast.parse(path.read_text(encoding="utf-8"))]
        while pending:
            node = pending.pop()
            if isinstance(node, ast.JoinedStr):
                parts = [getattr(part, "value", None) for part in node.values]
                text = "".join(part if isinstance(part, str) else "{}" for part in parts)
                yield f"{path.relative_to(ROOT)}:{node.lineno}", text
            elif isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield f"{path.relative_to(ROOT)}:{node.lineno}", node.value
            elif not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)):
                pending.extend(ast.iter_child_nodes(node))  # docstrings are left out


def test_settings_and_extras_in_all_messages_exist():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    sections = {name.partition(".")[0] for name in setting_names(Config) if "." in name}
    setting = re.compile(rf"(?<![\w./-])((?:{'|'.join(sections)})\.[a-z_0-9]+)=(\w[\w.-]*\w|\w)?")
    groups, wrong, num_checked = config_groups(), {}, 0
    # The arguments of `muzero.train(env=...)` and `choose(..., env=...)` are Python objects.
    choice = re.compile(rf"(?<![\w./-])(?<!train\()({'|'.join(groups)})=(?!env\))(\w+)")
    for place, text in messages():
        if text in _REPLACED:  # a former spelling, which is looked up and never advised
            continue
        for key, value in setting.findall(text):
            num_checked += 1
            problem = explain_unknown([f"{key}="]) or (value and explain_value([f"{key}={value}"]))
            if problem:
                wrong[place] = problem
        for group, option in choice.findall(text):
            if option not in groups[group] and not option.isupper():
                wrong[place] = f"there is no {group}={option}"
        if "muzero-trainer[" in text:
            wrong[place] = "the project is not on PyPI; use install_extra"
    assert num_checked > 100 and wrong == {}
    source = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "muzero").rglob("*.py"))
    extras = set(re.findall(r"install_extra\(.(\w+)['\"]\)", source))
    assert "onnx" in extras and extras <= project["optional-dependencies"].keys()
