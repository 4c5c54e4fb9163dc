"""Groups the runs of an experiment into arms, each of which should differ only in the seed."""

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, Self

from muzero.config.checks.single import settings
from muzero.config.schema import Config
from muzero.config.store import history, load_config
from muzero.report.history import History
from muzero.report.settings import flat_settings
from muzero.storage.code_record import Period, read_code

CODE, RESUMED = "code", "changes on resume"
_WITHOUT_EFFECT = ("seed", "env.name", "logger.", "runtime.checkpoint", "runtime.log_interval")
_NAMES_A_TASK = ("env.game", "env.id", "env.kind")
_CHANGED = re.compile(r"[:,] ([a-z_]+\.[a-z_]+): ")
_INIT_FROM = re.compile(r"muzero-train .*\binit_from=(?!null\b)(\S+)")
_MOST_LISTED = 6
_MOST_IN_A_NAME = 3


class ComparedRun(NamedTuple):
    """One run in a comparison."""

    folder: Path
    config: Config
    history: History
    code: list[Period]

    @classmethod
    def of(cls, folder: Path) -> Self:
        """Reads a run directory."""
        run = cls(folder, load_config(folder), History.of(folder), [])
        # Code with which the run has not trained yet makes no difference.
        used = [x for x in read_code(folder) if x.learner_step < max(run.learner_step, 1)]
        return run._replace(code=used)

    @property
    def learner_step(self) -> int:
        """The steps that it has trained for."""
        return int(self.history.newest.get("learner_step") or 0)


class Arm(NamedTuple):
    """The runs that are averaged."""

    name: str
    runs: list[ComparedRun]
    conditions: list[dict[str, str]]
    """For each run, all that can affect its learning apart from the seed."""

    def by_seed[Value](self, values: Mapping[Path, Value]) -> list[list[Value]]:
        """Groups the values of its runs. Runs of one seed are not independent, and count once."""
        seeds: dict[int, list[Value]] = {}
        for run in self.runs:
            if run.folder in values:
                seeds.setdefault(run.config.seed, []).append(values[run.folder])
        return list(seeds.values())

    def warnings(self) -> Iterator[str]:
        """Yields what makes its runs anything other than independent repetitions."""
        if names := differing(self.conditions):
            yield f'The runs of "{self.name}" differ in more than the seed: {listed(names)}.'
        if len({run.config.seed for run in self.runs}) < len(self.runs):
            yield f'Runs of "{self.name}" share a seed, so their mean counts as one seed.'
        for run in self.runs:
            last = run.config.learner.num_steps
            if run.config.runtime.minutes is None and 0 < run.learner_step < last:
                yield f"{run.folder} has trained for only {run.learner_step:,} of {last:,} steps."


def group(runs: Sequence[ComparedRun]) -> list[Arm]:
    """Returns an arm for each label, and for each combination of settings and code without one."""
    groups: dict[object, Arm] = {}
    for run in runs:
        conditions = _conditions(run)
        label = run.config.label or ""
        arm = groups.setdefault(label or frozenset(conditions.items()), Arm(label, [], []))
        arm.runs.append(run)
        arm.conditions.append(conditions)

    names = differing([arm.conditions[0] for arm in groups.values()])
    # One choice, such as the environment, changes many automatic settings, so name only that.
    tasks = [name for name in names if name in _NAMES_A_TASK]
    chosen = [name for name in names if any(name in run.config.explicit for run in runs)]
    names = tasks or chosen or names
    taken = {arm.name for arm in groups.values()}
    arms = []
    for arm in groups.values():
        name = arm.name or _unused(_described(arm, names), taken)
        taken.add(name)
        arms.append(arm._replace(name=name))
    return arms


def differing(conditions: Sequence[Mapping[str, str]]) -> list[str]:
    """Returns the names whose value is not the same everywhere."""
    names = {name for each in conditions for name in each}
    return sorted(name for name in names if len({each.get(name) for each in conditions}) > 1)


def listed(names: Sequence[str]) -> str:
    """Joins the first few names."""
    more = len(names) - _MOST_LISTED
    return ", ".join(names[:_MOST_LISTED]) + (f" and {more} more" if more > 0 else "")


def _conditions(run: ComparedRun) -> dict[str, str]:
    names = {name for name, _, _ in settings(run.config) if not name.startswith(_WITHOUT_EFFECT)}
    if run.config.search.switches_dynamics:  # then it is a result of the run
        names.remove("search.dynamics")
    found = {name: value for name, value in flat_settings(run.config).items() if name in names}

    # The settings themselves show neither the initial weights nor their own earlier values.
    header = history(run.folder)
    chosen = found.keys() & set(run.config.explicit)
    if changes := [line for line in header if chosen.intersection(_CHANGED.findall(line))]:
        found[RESUMED] = "; ".join(changes)
    if header and (source := _INIT_FROM.match(header[0])):
        found["init_from"] = source[1].strip("'\"")
    return found | {CODE: "; ".join(map(str, run.code)) or "not recorded"}


def _described(arm: Arm, names: Sequence[str]) -> str:
    """Names an arm by the few settings that distinguish it, or else after its first run."""
    own, folder = arm.conditions[0], arm.runs[0].folder.absolute()
    if not names:
        return folder.parent.name or folder.name
    shown = [name for name in names if name in own and name not in (CODE, RESUMED)]
    if not 0 < len(shown) <= _MOST_IN_A_NAME:
        return f"like {folder.parent.name}/{folder.name}"
    return ", ".join(f"{name.rpartition('.')[2]}={own[name]}" for name in shown)


def _unused(name: str, taken: set[str]) -> str:
    candidates = (name, *(f"{name} ({number + 2})" for number in range(len(taken))))
    return next(each for each in candidates if each not in taken)
