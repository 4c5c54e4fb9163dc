"""The table and the figure of `make_results.py` that show strength against compute."""

from collections.abc import Iterator
from pathlib import Path
from statistics import mean

from suite import papers
from suite.compute import COMPUTE

from manual.results_games import Run

Curve = dict[float, list[float]]
"""The percentage that each seed reached, by the budget in core minutes."""
TITLES = {
    "ConnectFourCompute": "Connect Four",
    "OthelloCompute": "Othello",
    "HexCompute": "Hex 7x7",
}
MISTAKES = "Mistakes"
BASELINES = {"paper_muzero": "s", "gumbel_muzero": "^"}
"""The markers of the papers' algorithms, which were graded at the same positions."""
AGENTS = {"muzero": "Default", "pgx": "Pgx, tuned"}


def curves(runs: list[Run], task: str, agent: str = "muzero") -> dict[str, Curve]:
    """Returns an agent's mistakes if it was graded, and otherwise its points by opponent."""
    found: dict[str, Curve] = {}
    for run in runs:
        is_resumed = "to" in run["budget"]  # it would count as a second seed of its last budget
        if is_resumed or (run["task"], run["agent"]) != (task, agent):
            continue
        minutes = float(run["budget"].removesuffix("min"))
        measures = {MISTAKES: run["mistakes"]} if "mistakes" in run else run["points"]
        for name, fraction in measures.items():
            found.setdefault(name, {}).setdefault(minutes, []).append(100 * fraction)
    return {name: dict(sorted(curve.items())) for name, curve in sorted(found.items())}


def compute_rows(runs: list[Run]) -> list[list[str]]:
    """Returns the table, with a column for each budget."""
    shown = [(task, *each) for task in COMPUTE for each in _agents_curves(runs, task)]
    budgets = sorted({minutes for *_, curve in shown for minutes in curve})
    rows = [["Game", "Measure", "Trainer", *(f"{minutes:g} min" for minutes in budgets)]]
    for task, name, agent, curve in shown:
        digits = int(name == MISTAKES)
        cells = ["; ".join(f"{x:.{digits}f} %" for x in curve.get(each, ())) for each in budgets]
        measure = name if digits else f"Points against {name}"
        rows.append([TITLES[task], measure, AGENTS[agent], *cells])
    return rows


def _agents_curves(runs: list[Run], task: str) -> list[tuple[str, str, Curve]]:
    """Returns the measure, the agent and the curve, with the agents of a measure together."""
    found = [(name, x, curve) for x in AGENTS for name, curve in curves(runs, task, x).items()]
    return sorted(found, key=lambda each: each[0])


def draw(runs: list[Run], path: Path) -> None:
    """Saves a panel for each game and its strongest opponent. A point is the mean of its seeds."""
    from matplotlib import rc_context
    from matplotlib.figure import Figure

    figure = Figure((9, 3.2), layout="constrained")
    for axes, task in zip(figure.subplots(1, len(COMPUTE)), COMPUTE, strict=True):
        shown = _agents_curves(runs, task)
        measure = shown[-1][0]
        is_graded = measure == MISTAKES
        lines = [(AGENTS[agent], curve, "o-") for name, agent, curve in shown if name == measure]
        lines += _baselines(runs) if is_graded else []
        for label, curve, style in lines:
            axes.plot(list(curve), list(map(mean, curve.values())), style, label=label)

        budgets = sorted({minutes for _, curve, _ in lines for minutes in curve})
        axes.set(title=TITLES[task], xlabel="Minutes on one core", xscale="log")
        axes.set(ylabel="Mistakes, % (lower is better)" if is_graded else f"% against {measure}")
        axes.set_ylim(0, None if is_graded else 100)
        axes.set_xticks(budgets, [f"{minutes:g}" for minutes in budgets])
        axes.minorticks_off()
        axes.grid(alpha=0.2)
        if is_graded:  # this panel has every agent
            figure.legend(loc="outside lower center", ncols=len(lines), frameon=False)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": "results"}):  # small and reproducible
        figure.savefig(path, metadata={"Date": None})


def _baselines(runs: list[Run]) -> Iterator[tuple[str, Curve, str]]:
    for task in papers.PAPERS:
        for agent, marker in BASELINES.items():
            for curve in curves(runs, task, agent).values():
                yield papers.AGENTS[agent][0], curve, marker
