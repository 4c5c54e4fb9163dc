"""The table of algorithms, which validation, the runtime, the manual and the smoke tests read.

Functions of higher layers are given as `module:name`, and imported when they are used.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from pkgutil import resolve_name
from typing import Any

from muzero.algorithms.action_values import checks as action_values
from muzero.algorithms.seats import checks as seats
from muzero.config.checks import layouts
from muzero.config.checks.model import Unused
from muzero.config.checks.problem import Problem
from muzero.config.checks.single import value_of
from muzero.config.schema import Config


@dataclass(frozen=True, slots=True)
class Feature:
    """Something that an algorithm may support."""

    label: str
    usage: str
    """The settings that turn it on, or the command that uses it."""
    off: Mapping[str, object] = field(default_factory=dict)
    """The values that an algorithm without it requires."""


_NO_REANALYZE = {"reanalyze.fresh_fraction": 0}
_LOSSES = ("consistency_loss", "latent_loss", "contrastive_loss", "action_gradient")
FEATURES = {
    "search": Feature(
        "search",
        "evaluation.num_simulations=4",
        {
            "evaluation.num_simulations": 0,
            "evaluation.training_simulations": None,
            "evaluation.compared_simulations": 0,
            "search.pipelined": False,
        },
    ),
    "rules": Feature("known rules", "search.dynamics=rules", {"search.dynamics": "learned"}),
    "reanalyze": Feature("reanalyze", "reanalyze=on", _NO_REANALYZE),
    "sampled": Feature("per-batch reanalyze", "reanalyze=sampled", _NO_REANALYZE),
    "codes": Feature("chance codes", "network.transition=codes"),
    "losses": Feature(
        "losses on latent states",
        "learner.latent_loss_weight=1",
        {f"learner.{name}_weight": 0 for name in _LOSSES},
    ),
    "offline": Feature("recorded data", "data.paths=[RUN] data.offline=true", {"data.paths": []}),
    "league": Feature("leagues", "league=past", {"league.folder": None}),
    "gpu": Feature("CUDA graphs", "learner.cuda_graph=true"),
    "replicas": Feature("learner replicas", "learner.replicas=2"),
    "ray": Feature("Ray", "runtime=ray"),
    "fleet": Feature("reanalyze with Ray", "runtime=ray reanalyze=on", _NO_REANALYZE),
    "central": Feature(
        "central inference", "runtime=ray runtime.inference=central", {"runtime.inference": "local"}
    ),
    "onnx": Feature("ONNX export", "muzero-export run=RUN format=onnx"),
    "diagnosis": Feature("model diagnosis", "muzero-inspect run=RUN show=model"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Factories:
    """The functions that build an algorithm's parts. Each takes a `Builder` first.

    The defaults, which also show the signatures, are those of an agent that searches.
    """

    selfplay: str = "muzero.runtime.assembly.components:Builder.searching_selfplay"
    agent: str = "muzero.runtime.assembly.components:Builder.searching_agent"
    translator: str = "muzero.runtime.players:add_translator"
    evaluator: str = "muzero.runtime.periodic_evaluation.evaluator:make_reports"
    onnx: str = "muzero.deploy.onnx:search_files"
    play: str = "muzero.cli.play:play_with_search"


@dataclass(frozen=True, slots=True, kw_only=True)
class Choices:
    """The functions that fill in a new run's null settings, in `train/resolve/completion.py`."""

    without_probe: str | None = None
    """Maps a config to the complete one. The task is then not probed, and nothing else applies."""
    history: str | None = None
    """Takes the config and the task's description, and returns a `Choice` of stacked frames."""
    scales: str = "muzero.train.resolve.scales:scale_and_supports"
    """Takes the config, its `env` and the description, and returns the scales of the rewards."""
    rules: tuple[str, ...] = ()
    """Further functions like `history`. They also run for other algorithms, to leave no null."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnNetwork:
    """A network class that only one algorithm uses, and the parts that were written for it."""

    kind: str
    objective: str
    fused_step: str | None = None
    """Takes an objective and its optimizer, and returns a `FusedStep`; None if it has none."""
    compiled: str | None = None
    """Takes a network, and returns the class of its float32 CPU evaluator; None if it has none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Reports:
    """The functions that read an evaluator's own kind of report. Each returns None for others."""

    describe: str
    """Formats a report as one line of text."""
    objective: str
    """Takes the metrics of an evaluation, and returns the number that ranks checkpoints."""
    like_random: str
    """Takes the reports of an evaluation, and describes them if random play is as good."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Algorithm:
    """A way to train, whose preset is `conf/algorithm/<name>.yaml`."""

    name: str
    example: str
    """A small task, on which every feature is tested."""
    is_used: Callable[[Config], bool]
    """Whether a config trains with it. Runs save only settings, and not the name."""
    fit: str
    """Takes a new run's `Command`, and adds the settings that suit its task and budget."""
    requirements: str | None = None
    """Takes a new run's `Command`, and returns what it must meet to get the algorithm unnamed."""
    choices: Choices = Choices()
    factories: Factories = Factories()
    network: OwnNetwork | None = None
    reports: Reports | None = None
    lacks: Mapping[tuple[str, ...], str] = field(default_factory=dict)
    """The `FEATURES` that it does not support, and why."""
    borrows: tuple[str, ...] = ()
    """Those of them for which a two-player game keeps its preset, but gets the latent model."""
    alternative: str | None = None
    """The setting that trains the same task with the latent model, which errors advise."""
    requires: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    """The only supported value of further settings, by reason."""
    problems: Callable[[Config], Iterable[Problem]] = lambda config: ()
    """Yields a message for each other requirement that is not met."""
    unused: Callable[[Config], Unused] = lambda config: iter(())
    """Yields the settings that it ignores, with the reason."""
    options: Mapping[str, str] = field(default_factory=dict)
    """The only option of these config groups that a command may have without naming it."""
    own_settings: tuple[str, ...] = ()
    """The settings that all other algorithms ignore."""
    also_reads: Callable[[Config], tuple[str, ...]] = lambda config: ()
    """Returns the settings that it uses even where the other algorithms do not."""

    def why_not(self, feature: str) -> str | None:
        """Returns why it does not support one of the `FEATURES`; None if it does."""
        label = FEATURES[feature].label
        for features, reason in self.lacks.items():
            if feature in features:
                return f"algorithm={self.name} does not support {label}, since {reason}"
        return None

    def supports(self, feature: str) -> bool:
        """Returns whether it supports one of the `FEATURES`."""
        return self.why_not(feature) is None

    def require(self, feature: str, wanted: str) -> None:
        """Raises ValueError unless it supports the feature that `wanted` needs."""
        if reason := self.why_not(feature):
            raise ValueError(f"{wanted} is not available: {reason}")

    def make(self, part: str, *arguments: Any) -> Any:
        """Calls one of its `factories`."""
        return resolve_name(getattr(self.factories, part))(*arguments)


_REANALYZE = ("reanalyze", "sampled", "fleet")
_ROWS = (
    Algorithm(
        name="seats",
        example="env=open_spiel env.game=kuhn_poker",
        is_used=lambda config: config.env.seats,
        fit="muzero.algorithms.seats.fit:fit",
        choices=Choices(without_probe="muzero.algorithms.seats.fit:complete"),
        network=OwnNetwork(
            kind="muzero.algorithms.seats.network:SeatNetwork",
            objective="muzero.algorithms.seats.loss:SeatObjective",
        ),
        reports=Reports(
            describe="muzero.algorithms.seats.reports:describe",
            objective="muzero.algorithms.seats.reports:objective",
            like_random="muzero.algorithms.seats.reports:like_random",
        ),
        factories=Factories(
            selfplay="muzero.algorithms.seats.assembly:make_selfplay",
            agent="muzero.algorithms.seats.assembly:make_agent",
            translator="muzero.algorithms.seats.assembly:add_translator",
            evaluator="muzero.algorithms.seats.evaluator:SeatEvaluator",
            onnx="muzero.algorithms.seats.export:onnx_files",
            play="muzero.algorithms.seats.play:play",
        ),
        lacks={
            ("search", "central", *_REANALYZE): "its agent samples a policy without a search",
            ("rules",): "they would show a seat the true state",
            ("codes", "losses", "diagnosis"): "it learns no model",
            ("league", "offline"): "every seat has to play the current policy",
        },
        requires=seats.REQUIRED,
        problems=seats.problems,
        unused=seats.unused,
        own_settings=("learner.policy_temperature",),
    ),
    Algorithm(
        name="action_values",
        example="env=gym env.id=CartPole-v1",
        is_used=lambda config: config.network.has_action_values,
        fit="muzero.algorithms.action_values.fit:fit",
        requirements="muzero.algorithms.action_values.fit:requirements",
        choices=Choices(
            history="muzero.algorithms.action_values.fit:choose_history",
            scales="muzero.algorithms.action_values.fit:choose_reward_scale",
            rules=(
                "muzero.algorithms.action_values.fit:choose_inputs",
                "muzero.algorithms.action_values.fit:choose_exploration",
            ),
        ),
        factories=Factories(onnx="muzero.algorithms.action_values.export:onnx_files"),
        network=OwnNetwork(
            kind="muzero.algorithms.action_values.network:ActionValueNetwork",
            objective="muzero.algorithms.action_values.loss:ActionValueObjective",
            fused_step="muzero.algorithms.action_values.fused.step:make_fused_step",
            compiled="muzero.algorithms.action_values.kernels.evaluator:evaluator_for",
        ),
        lacks={
            ("rules", *_REANALYZE): "it learns no targets from a search",
            ("codes", "losses"): "its model predicts the mean of one step",
            ("league",): "it is for one player",
        },
        alternative="algorithm=latent",
        problems=action_values.problems,
        unused=action_values.unused,
        own_settings=(
            *("learner.imagination_weight", "learner.novelty_bonus", "network.embedding_size"),
            *("network.observes_mask", "learner.imagination_interval"),
            *("learner.reweights_imagination", "learner.clipped_double_q"),
            *("learner.greedy_returns", "learner.huber_threshold"),
        ),
        options={"network": "mlp", "targets": "td", "reanalyze": "off"},
        also_reads=lambda config: (
            "learner.target_network_interval",
            "network.size",
            "network.hidden_sizes",
        ),
    ),
    Algorithm(
        name="muzero",
        example="env=open_spiel env.game=tic_tac_toe",
        is_used=lambda config: config.network.is_scalar or config.network.reads_layout,
        fit="muzero.train.resolve.fit.muzero:fit",
        requirements="muzero.train.resolve.fit.muzero:requirements",
        lacks={("codes", "losses"): "network.transition=changes has no learned latent state"},
        borrows=("codes", "losses"),
        alternative="network.transition=latent",
        problems=layouts.problems,
        unused=layouts.unused,
        own_settings=layouts.IMAGINATION,
        also_reads=layouts.also_reads,
    ),
    Algorithm(
        name="latent",
        example="env=tictactoe",
        is_used=lambda config: True,
        fit="muzero.train.resolve.fit.latent:fit",
    ),
)
ALGORITHMS = {each.name: each for each in _ROWS}


def algorithm_of(config: Config) -> Algorithm:
    """Returns the first of the `ALGORITHMS` that the config uses."""
    return next(each for each in _ROWS if each.is_used(config))


def own_network(kind: type) -> OwnNetwork | None:
    """Returns the entry of exactly this network class, if an algorithm has one."""
    name = f"{kind.__module__}:{kind.__qualname__}"
    return next((x.network for x in _ROWS if x.network and x.network.kind == name), None)


def read_reports(reader: str, given: object) -> Any:
    """Returns the result of a function in `Reports`, or None if no algorithm knows `given`."""
    results = (resolve_name(getattr(x.reports, reader))(given) for x in _ROWS if x.reports)
    return next((result for result in results if result is not None), None)


def algorithm_problems(config: Config) -> Iterator[Problem]:
    """Yields each setting that the config's algorithm does not support."""
    algorithm = algorithm_of(config)
    lacking = {algorithm.why_not(key): feature.off for key, feature in FEATURES.items()}
    alternative = None if config.network.is_scalar else algorithm.alternative
    found: dict[str, Problem] = {}
    for reason, settings in (*lacking.items(), *algorithm.requires.items()):
        for name, needed in settings.items() if reason else ():
            if (value := value_of(config, name)) not in (None, needed):
                fix = "null" if needed is None else str(needed).lower()
                fix += f", or use {alternative}" if alternative else ""
                found.setdefault(
                    name, Problem(name, f"is {value!r}, but {reason}", f"set it to {fix}")
                )
    yield from found.values()
    yield from algorithm.problems(config)


def unused_by_algorithm(config: Config) -> Unused:
    """Yields the settings that the config's algorithm ignores, with the reason."""
    algorithm = algorithm_of(config)
    yield from algorithm.unused(config)
    for other in _ROWS:
        if other.own_settings != algorithm.own_settings:
            yield other.own_settings, f"only algorithm={other.name} uses it"
