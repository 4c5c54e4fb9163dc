"""The stateful components of a local run, which its checkpoints and its metrics both read."""

from dataclasses import dataclass

from muzero.config.schema import Config
from muzero.learner import Learner
from muzero.metrics import MetricsLogger
from muzero.replay.augment import SymmetryAugmenter
from muzero.replay.buffer import ReplayBuffer
from muzero.runtime.collection import LocalCollector, ProcessCollector
from muzero.runtime.model_judge import ModelJudge
from muzero.runtime.periodic_evaluation.gatekeeping import Candidates
from muzero.runtime.periodic_evaluation.outcomes import Evaluations
from muzero.runtime.replicas import Replicas
from muzero.weights import WeightStore
from reanalyze.local import LocalReanalyze


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalComponents:
    """References to the objects that `LocalRuntime` creates and schedules."""

    config: Config
    learner: Learner
    replicas: Replicas | None
    """None if the learner takes each step by itself."""
    replay: ReplayBuffer
    collector: LocalCollector | ProcessCollector
    reanalyze: LocalReanalyze | None
    """None without reanalyze."""
    augmenter: SymmetryAugmenter | None
    candidates: Candidates | None
    """None without gatekeeping."""
    weights: WeightStore
    """The weights that self-play uses."""
    evaluations: Evaluations
    model_judge: ModelJudge
    metrics: MetricsLogger
