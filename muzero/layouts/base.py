"""The interfaces of layouts, one for each kind of task.

Shapes: `T` frames or moves, `V` numbers in a frame, `S` size of a state, `H, W` rows and columns.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, Protocol, Self, TypeVar

if TYPE_CHECKING:
    import numpy as np
    import numpy.typing as npt

    from muzero.config.environments import EnvConfig
    from muzero.config.networks import NetworkConfig
    from muzero.config.schema import Config
    from muzero.envs.base import EnvSpec
    from muzero.envs.display import Board, Source
    from muzero.envs.layout import FrameLayout
    from muzero.envs.task.conversion import Fault
    from muzero.envs.task.description import TaskDescription
    from muzero.envs.task.detection import Sample
    from muzero.envs.task.games import Games
    from muzero.network.base import MuZeroNetwork, NetworkSpec
    from muzero.network.support import Support

    Array = npt.NDArray[Any]
    Image = npt.NDArray[np.uint8]
    FaultFinder = Callable[[Array], Iterator[Fault]]


class Unsuitable(ValueError):
    """An algorithm cannot train a task. The message is a clause that says why."""


class Effort(NamedTuple):
    """A range of replay ratios, and the number of learner steps to aim for within it."""

    min_ratio: float
    max_ratio: float
    learner_steps: int = 20_000
    final_phase: float = 0.15
    """Extra learner steps after the last data arrive, as a fraction of those before."""


@dataclass(frozen=True, kw_only=True)
class Defaults:
    """The settings that new single-player runs with a layout get. Explicit settings win."""

    blocks: tuple[str, ...] = ()
    """Files in `conf/algorithm/blocks/`."""
    settings: Mapping[str, Any] = field(default_factory=dict)
    """Further settings by name, such as `learner.batch_size`."""
    candidates: tuple[int, int] = (8, 8)
    """The most actions that self-play and reanalyze try in each position."""
    refreshing_effort: Effort | None = None
    """Set if the layout learns mainly from refreshed returns, which reuse each position."""
    holds_actions: bool = True
    """Whether self-play holds random actions where random play hardly finds rewards."""
    atari_revisit_cost: float | None = None
    """Replaces the usual `search.revisit_cost` in Atari, where loops never pay."""


class Model(NamedTuple):
    """The row of a built-in layout in the table of models."""

    name: str
    backbone: str
    encoder: str = "auto"
    reads_parts: bool = False
    """Whether it supports structured observations with an image."""


class Hypothesis(NamedTuple):
    """A layout whose evidence is not decisive, so that a run may race it against another."""

    layout: str
    rival: str
    """The layout that needs no such evidence."""
    doubt: str
    """A clause that says what is missing."""


class Match(NamedTuple):
    """A layout that fits a task."""

    layout: BaseLayout
    properties: Mapping[str, Any] = {}
    """Fields of the `TaskDescription` that its detection has measured."""
    is_doubtful: bool = False
    """Whether a later layout that clearly fits is preferred."""
    evidence: str | None = None
    """Replaces the layout's summary in the log."""
    hypothesis: Hypothesis | None = None


class Choosing(Protocol):
    """The part of a new run's command that layouts use. The resolver's `Command` implements it."""

    @property
    def given(self) -> Mapping[str, str]:
        """The text of each override's value, by group or setting."""

    @property
    def composed(self) -> Config:
        """The config without any choices."""

    @property
    def before_presets(self) -> Config:
        """The config with the chosen values, but not with the chosen options."""

    @property
    def config(self) -> Config:
        """The config with all choices."""

    @property
    def source(self) -> Config | None:
        """The config of `init_from`."""

    @property
    def may_stack_frames(self) -> bool:
        """Whether neither the command nor `init_from` fixes the number of frames."""

    @property
    def named_layout(self) -> type[BaseLayout] | None:
        """The layout that the command asks for."""

    @property
    def custom_file(self) -> str | None:
        """An override that selects a file of the user's."""

    def changes(self, *names: str) -> list[str]:
        """Returns those of the settings to which the command gives an unusual value."""

    def coupled(self, coupling: str) -> Self | None:
        """Returns the command with a note of a coupling's effect; None if it is not triggered."""

    def choose(self, settings: dict[str, Any], reason: str) -> Self:
        """Adds those of the settings that neither the command nor its groups state."""

    def insist(self, settings: dict[str, Any], reason: str) -> Self:
        """Adds settings even if a group states them."""

    def fall_back(self, text: str) -> Self:
        """Adds a line to the summary: what the run does without, why, and what to change."""


Command = TypeVar("Command", bound=Choosing)


class Tracker(Protocol):
    """Converts the observations of one episode to frames, and so has a state."""

    def reset(self) -> None:
        """Starts an episode."""

    def track(self, observed: Array, previous_action: int | None) -> Array:
        """Returns the frame for the adapter's next observation."""

    def state(self) -> Any:
        """Returns JSON types for `restore`."""

    def restore(self, state: Any) -> None:
        """Restores the result of `state`."""


class Diagram(Protocol):
    """Shows the positions of a two-player game as cells, always from the side of player 0."""

    has_several_moves_per_cell: bool

    def read(self, values: Array, player: int) -> Array:
        """Converts the numbers `[V]` of a frame in which `player` moves to a position."""

    def board(self, position: Array) -> Board:
        """Prepares a position for display."""

    def cells_of(self, position: Array, player: int, action: int) -> list[int]:
        """Returns the cells on which an action is played; none for a pass, for example."""


class BaseLayout:
    """How `algorithm=muzero` reads a task: detection, defaults, conversion, modules and drawing.

    A layout derives from the class of its kind: `Layout` for one player, `TrackedLayout` if its
    conversion has a state, or `GameLayout` for two players. It is a dataclass. Its fields, which
    may be JSON values and arrays, hold what `detect` has found, and are saved with the run.
    """

    name: ClassVar[str]
    num_players: ClassVar[int]
    model: ClassVar[Model | None] = None
    """None for a user's layout, which `network.target` names instead."""
    declarable: ClassVar[str | None] = None
    """Its entry in an environment's `metadata["muzero"]`. A task that has it gets this layout."""
    batched_roots: ClassVar[int] = 0
    """If above 0, an agent evaluates the edges below its roots in calls of this size."""
    export_warning: ClassVar[str | None] = None

    @classmethod
    def of(cls, spec: EnvSpec | NetworkSpec) -> Self:
        """Returns the spec's layout, which has to be of this class."""
        assert isinstance(spec.state_layout, cls)
        return spec.state_layout

    # Detection

    @classmethod
    def why_unfit(cls, config: Config, spec: EnvSpec) -> str | None:
        """Returns why the spaces or the settings rule the layout out, without playing.

        An empty reason rules it out without a mention in the log.
        """
        return None

    @classmethod
    def detect(cls, sample: Sample) -> Match | str:
        """Describes a task from random play, or returns a clause that says why it does not fit."""
        raise NotImplementedError(f"{cls.__name__} must define detect")

    @property
    def summary(self) -> str:
        """Describes the layout for the log."""
        return self.name

    def to_plain(self) -> dict[str, Any]:
        """Returns the fields as JSON types."""
        from muzero.layouts.plain import to_plain  # a command's --help needs no NumPy

        return to_plain(self)

    @classmethod
    def from_plain(cls, plain: dict[str, Any]) -> Self:
        """Reverses `to_plain`."""
        from muzero.layouts.plain import from_plain

        return cls(**from_plain(plain))

    # Defaults that depend on the task

    def why_not_chosen(self, config: Config, task: TaskDescription) -> str | None:
        """Returns why a command that does not ask for this layout is better off without it."""
        return None

    @classmethod
    def fit(cls, command: Command, task: TaskDescription) -> Command:
        """Adds settings with `command.choose`; for two players, those of the network."""
        return command

    def inherited(self, source: Config, config: Config) -> Self | None:
        """Returns the layout that a run with `init_from` takes, or None to keep the detected one.

        It is called on the source's layout for one player, and on the detected one for two.
        """
        return None

    # Modules

    @classmethod
    def has_network(cls, network: NetworkConfig) -> bool:
        """Returns whether these settings select the network of this built-in layout."""
        return cls.model is not None and network.kind == cls.model.backbone

    @classmethod
    def network_problems(cls, config: Any, spec: NetworkSpec) -> Iterator[str]:
        """Yields a message for each requirement of the network that is not met."""
        return iter(())

    def build(self, config: Any, spec: NetworkSpec, **supports: Support) -> MuZeroNetwork:
        """Builds the network from the `network` settings, `value_support` and `reward_support`."""
        raise NotImplementedError(f"{type(self).__name__} must define build")

    # Conversion and export

    @property
    def is_symbolic(self) -> bool:
        """Whether the network reads codes, so that the units of an observation do not matter."""
        return False

    def fault_finder(self, spec: EnvSpec, *, has_learned_model: bool) -> FaultFinder | None:
        """Returns a function that finds the numbers `[T, V]` which a state cannot represent."""
        return None

    def describe_export(self, description: dict[str, Any]) -> None:
        """Adds entries to the `agent.json` of an ONNX export."""


class GameLayout(BaseLayout):
    """The layout of a two-player game. It needs `name`, `model`, `detect`, `fit` and `build`."""

    num_players = 2
    shows_last_move: ClassVar[bool] = False
    """Whether a second frame costs little, because the network reads it as the last move."""

    @classmethod
    def find_channels(cls, env: EnvConfig) -> str | None:
        """Returns the `env.channels` that its detection needs, if that is not the usual one."""
        return None

    @classmethod
    def fit_training(cls, command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
        """Adds the training settings, after `fit` has added the network."""
        return command

    @classmethod
    def early_settings(cls, command: Command, task: TaskDescription) -> dict[str, Any]:
        """Returns the settings that differ in the first minutes of a run with a time limit."""
        return {}

    @property
    def num_cells(self) -> int:
        """The positions at which the network computes features, for estimates of its cost."""
        return 1

    def diagram(self, games: Games, sources: Sequence[Source]) -> Diagram | None:
        """Returns the board on which a person plays, or None.

        Args:
            games: A few random ones.
            sources: `[V]` what each number of a frame stands for.
        """
        return None


class Layout(BaseLayout):
    """The layout of a single-player task with discrete actions.

    A subclass is a dataclass. Its fields, which may be JSON values and arrays, hold what `detect`
    has found, and are saved with the run. It needs `name`, `size`, `detect` and `build`.
    """

    num_players = 1
    defaults: ClassVar[Defaults] = Defaults()
    has_binary_states: bool = False
    """Whether states are bits. They are then compared exactly, which allows a graph search."""
    fits_any_size: ClassVar[bool] = False
    """Whether the weights fit other sizes of the task, for which `resized` adapts the layout."""

    @classmethod
    def why_unfit(cls, config: Config, spec: EnvSpec) -> str | None:
        """Returns a reason unless it is a Gymnasium task with discrete actions and one frame."""
        if config.env.kind != "gym":
            return "the task is not a Gymnasium environment"
        if spec.actions.is_row:
            return "its actions are continuous or multi-discrete"
        return "env.num_stacked_frames is above 1" if spec.num_stacked_frames > 1 else None

    @classmethod
    def num_sample_steps(cls, spec: EnvSpec, values: Array) -> int:
        """Returns how many `Sample.steps` to keep, given the numbers `[T, V]` of the latest."""
        return 0

    def resized(self, config: EnvConfig) -> Layout:
        """Returns the layout for another size of its task. Raises ValueError if none fits."""
        return self

    @property
    def size(self) -> int:
        """`S`, the numbers in a state."""
        raise NotImplementedError(f"{type(self).__name__} must define size")

    def states(self, frames: Array, parts: FrameLayout | None) -> Array:
        """Converts `T` frames to states `[T, S]` as the network does, for searches that compare."""
        raise NotImplementedError(f"{type(self).__name__} must define states")

    def split(self, states: Array) -> tuple[Array, Array]:
        """Splits binary states into planes `[T, H, W, P]` and features `[T, G]`, to explore."""
        return states[:, None, :, None], states[:, :0]

    def draw(self, state: Array) -> Image | None:
        """Returns an RGB picture `[height, width, 3]` of a state `[S]`, or None."""
        return None

    def mark_errors(self, picture: Image, state: Array, truth: Array) -> Image:
        """Marks in the picture of a predicted state where it differs from the real one."""
        return picture


class TrackedLayout(Layout):
    """A single-player layout whose frames a `Tracker` computes from the observations so far.

    Adapters use the tracker if their setting `env.<name>` is true.
    """

    legend: ClassVar[str] = ""
    """Explains the marks of `annotate` and `draw_prediction`."""

    @classmethod
    def tracked_spec(cls, config: EnvConfig, spec: EnvSpec) -> EnvSpec:
        """Returns an adapter's spec with the frames of `tracker`."""
        raise NotImplementedError

    def tracker(self) -> Tracker:
        """Returns a new tracker."""
        raise NotImplementedError

    def annotate(self, observed: Array, frame: Array) -> Image:
        """Returns a picture of what the tracker saw, with what it made of that."""
        raise NotImplementedError

    def draw_prediction(self, picture: Image, states: Array) -> Image:
        """Adds the predicted states `[T, S]` to the result of `annotate`."""
        raise NotImplementedError


def binary_layout(layout: BaseLayout | None) -> Layout | None:
    """Returns the layout if its states are bits, which a search can compare exactly."""
    return layout if isinstance(layout, Layout) and layout.has_binary_states else None
