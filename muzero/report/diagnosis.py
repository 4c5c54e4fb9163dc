"""The result of `muzero-inspect show=model`: its records, its file and its tables."""

import json
from dataclasses import asdict, dataclass, field
from html import escape
from pathlib import Path

from muzero.host.durable import replace_file
from muzero.host.literal import command_line
from muzero.report import sections
from muzero.report.results import Table

DIAGNOSIS_FILE = "diagnosis.json"


@dataclass(frozen=True, slots=True, kw_only=True)
class DepthErrors:
    """Prediction errors after `depth` steps of the learned dynamics, in training units."""

    depth: int
    reward_rmse: float | None
    """None at depth 0, where no reward is predicted."""
    value_rmse: float
    """Against the discounted return that followed."""
    value_drift: float
    """RMSE against the network's value of the real observation: the error of the dynamics only."""
    policy_error: float
    """Fraction of positions where the most likely action is not the one the search chose."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PolicyStatistics:
    """How the policy prior relates to the search."""

    overrule_rate: float
    """Fraction of decisions in which the search did not play the prior's most likely action."""
    relative_entropy: float | None
    """Entropy of the prior over that of a uniform policy; None unless actions are discrete."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Score:
    """The mean return, or the fraction of points won, at one simulation budget."""

    simulations: int
    mean: float
    standard_error: float


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionValues:
    """Agreement between three estimates of Q.

    `model` is one step of the learned model, `one_step` is one real step followed by the value
    network, and `rollout` is the return when the agent plays on in the real environment.
    Correlations are of the differences between the actions of one position, and None if an
    estimate shows no differences.
    """

    num_positions: int
    model_vs_rollout: float | None
    model_vs_one_step: float | None
    one_step_vs_rollout: float | None
    taken_bias: float
    """Mean of `model - rollout` for the action that the agent takes."""
    untaken_bias: float | None
    """The same for the other actions."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChanceStatistics:
    """One step of a model with chance codes, on moves that did not end the episode."""

    afterstate_value_rmse: float
    """Against the discounted return that followed."""
    code_entropy: float
    """Of the frequencies of the observed codes, in nats."""
    code_cross_entropy: float
    """Of the predicted distribution against the observed codes, in nats."""
    drift_with_observed_code: float
    """Value drift (see `DepthErrors`) after a step with the code of the real outcome."""
    drift_with_likeliest_code: float
    """Value drift after a step with the most likely code instead."""
    correct_frames: float | None
    """Fraction of the next frames that are predicted correctly; None for latent states."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Diagnosis:
    """All measurements of one checkpoint."""

    step: int
    reward_std: float
    return_std: float
    errors: list[DepthErrors]
    policy: PolicyStatistics
    scores: list[Score]
    action_values: ActionValues | None
    chance: ChanceStatistics | None = None
    exact_states: float | None = None
    """Fraction of the next states that a model of changes predicts exactly."""
    searches_beyond_unroll: bool = False
    """Whether `search.max_depth` lets the learned dynamics go deeper than they were trained."""
    model: str = "latent"
    """The run's algorithm, which decides the advice."""
    notes: list[str] = field(default_factory=list)
    verdict: list[str] = field(default_factory=list)

    def save(self, run_dir: Path) -> None:
        """Writes the diagnosis to the run directory, where the report finds it."""
        replace_file(run_dir / DIAGNOSIS_FILE, json.dumps(asdict(self), indent=1).encode())

    @classmethod
    def load(cls, run_dir: Path) -> "Diagnosis":
        """Reads what `save` wrote."""
        saved = json.loads((run_dir / DIAGNOSIS_FILE).read_bytes())
        values, chance = saved["action_values"], saved.get("chance")
        parts = {
            "errors": [DepthErrors(**each) for each in saved["errors"]],
            "policy": PolicyStatistics(**saved["policy"]),
            "scores": [Score(**each) for each in saved["scores"]],
            "action_values": values and ActionValues(**values),
            "chance": chance and ChanceStatistics(**chance),
        }
        return cls(**saved | parts)

    def tables(self) -> dict[str, Table]:
        """Returns the measurements as tables of text, by title."""
        tables = {
            f"Prediction errors (standard deviation of rewards {self.reward_std:.3g}, "
            f"of returns {self.return_std:.3g})": Table(
                ["depth", "reward RMSE", "value RMSE", "value drift", "policy error"],
                [[_number(value) for value in asdict(each).values()] for each in self.errors],
            ),
            "Score by number of simulations": Table(
                ["simulations", "score", "standard error"],
                [[_number(value) for value in asdict(each).values()] for each in self.scores],
            ),
            "Policy prior": _measures(
                {
                    "fraction overruled by the search": self.policy.overrule_rate,
                    "entropy relative to uniform": self.policy.relative_entropy,
                }
            ),
        }
        if self.exact_states is not None:
            tables["Transition"] = _measures({"fraction of next states exact": self.exact_states})
        if (values := self.action_values) is not None:
            tables[f"Action values at {values.num_positions} positions"] = _measures(
                {
                    "correlation of model and real rollout": values.model_vs_rollout,
                    "correlation of model and real step (dynamics)": values.model_vs_one_step,
                    "correlation of real step and rollout (value)": values.one_step_vs_rollout,
                    "overestimate of the action taken": values.taken_bias,
                    "overestimate of actions not taken": values.untaken_bias,
                }
            )
        if (chance := self.chance) is not None:
            tables["Afterstates and chance codes"] = _measures(
                {
                    "afterstate value RMSE": chance.afterstate_value_rmse,
                    "entropy of the observed codes": chance.code_entropy,
                    "cross-entropy of the predicted codes": chance.code_cross_entropy,
                    "value drift with the observed code": chance.drift_with_observed_code,
                    "value drift with the likeliest code": chance.drift_with_likeliest_code,
                    "fraction of next frames correct": chance.correct_frames,
                }
            )
        return tables

    def text(self) -> str:
        """Formats the diagnosis for a terminal."""
        blocks = [f"Model of learner step {self.step:,}"]
        for title, (header, rows) in self.tables().items():
            widths = [max(map(len, column)) for column in zip(header, *rows, strict=True)]
            lines = (
                "  ".join(map(str.ljust, row, widths, strict=True)).rstrip()
                for row in (header, *rows)
            )
            blocks.append("\n  ".join([title, *lines]))
        return "\n\n".join([*blocks, *self.notes, "\n  ".join(["Verdict", *self.verdict])])


def diagnosis_html(run_dir: Path) -> str:
    """Returns the report's section on the model; empty if the run has not been diagnosed."""
    if not (run_dir / DIAGNOSIS_FILE).is_file():
        return ""
    try:
        diagnosis = Diagnosis.load(run_dir)
    except ValueError, TypeError, KeyError:
        # A damaged file must not stop a training run from writing its report.
        command = command_line("muzero-inspect", run=run_dir, show="model")
        return f"<p>{DIAGNOSIS_FILE} cannot be read. Run {escape(command)} again.</p>"
    sentences = [f"Measured at learner step {diagnosis.step:,}.", *diagnosis.verdict]
    return f"<p>{escape(' '.join([*sentences, *diagnosis.notes]))}</p>" + "".join(
        f"<p class=faint>{escape(title)}</p>{sections.table(*table)}"
        for title, table in diagnosis.tables().items()
    )


def _measures(values: dict[str, float | None]) -> Table:
    return Table(["measure", "value"], [[name, _number(value)] for name, value in values.items()])


def _number(value: float | None) -> str:
    if value is None:
        return "-"
    return f"{value:.0f}" if abs(value) >= 1000 else f"{value:.3g}"
