"""The figure of `make_results.py`, which compares the untuned trainer with its baselines."""

from pathlib import Path
from statistics import mean
from typing import Any

from suite.tasks import GROUPS, TASKS

PANELS = (
    ("3min", "standard", "Three CPU minutes\n(development tasks)"),
    ("steps", "held_out", "3,000 to 6,000 steps\n(held-out tasks)"),
)
AGENTS = {"muzero": ("Trainer", "o"), "ppo": ("PPO", "s"), "model_free": ("Model-free agent", "^")}


def draw(runs: list[dict[str, Any]], path: Path) -> None:
    """Saves a dot plot with one marker for each run."""
    from matplotlib import rc_context
    from matplotlib.figure import Figure

    figure = Figure((9, 4.2), layout="constrained")
    for axes, (budget, group, title) in zip(figure.subplots(1, 2), PANELS, strict=True):
        tasks = list(GROUPS[group])
        for index, (agent, (label, marker)) in enumerate(AGENTS.items()):
            own = [run for run in runs if (run["agent"], run["budget"]) == (agent, budget)]
            own = [run for run in own if run["task"] in tasks]
            scores = [_normalized(run, runs) for run in own]
            heights = [tasks.index(run["task"]) + 0.2 * (index - 1) for run in own]
            axes.plot(scores, heights, marker, label=label, alpha=0.8, markersize=5)
        axes.set_yticks(range(len(tasks)), tasks)
        axes.set(title=title, xlabel="Score (0: random play, 1: good)")
        axes.axvline(1.0, color="gray", linewidth=0.8)
        axes.grid(axis="y", alpha=0.2)
        axes.invert_yaxis()
    figure.legend(*axes.get_legend_handles_labels(), loc="outside lower center", ncols=len(AGENTS))
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "results"}):  # small and reproducible
        figure.savefig(path, metadata={"Date": None})


def _normalized(run: dict[str, Any], runs: list[dict[str, Any]]) -> float:
    good = TASKS[run["task"]].good
    assert good is not None
    random = mean(x["score"] for x in runs if (x["agent"], x["task"]) == ("random", run["task"]))
    return float((run["score"] - random) / (good.score - random))
