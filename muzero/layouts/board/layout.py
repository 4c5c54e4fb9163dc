"""The layout of a board game.

Shapes: `P` planes, `N` squares in row-major order, `A` actions, `M` squares of one action.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from math import prod
from typing import TYPE_CHECKING, Any

import numpy as np
import numpy.typing as npt

from muzero.envs.base import EnvSpec
from muzero.envs.interface import saved_interface, saved_layout
from muzero.envs.symmetry import IndexArray
from muzero.envs.task.conversion import TOLERANCE, Fault, third_values
from muzero.envs.task.games import value_scales
from muzero.layouts.base import GameLayout, Match, Model
from muzero.layouts.registry import register_layout

if TYPE_CHECKING:
    from muzero.config.environments import EnvConfig
    from muzero.config.networks import NetworkConfig
    from muzero.config.schema import Config
    from muzero.envs.display import Source
    from muzero.envs.task.description import TaskDescription
    from muzero.envs.task.detection import Sample
    from muzero.envs.task.games import Games
    from muzero.layouts.base import Array, Command, Diagram, FaultFinder
    from muzero.network.base import MuZeroNetwork, NetworkSpec
    from muzero.network.support import Support

_SIZES = ("observation_shape", "num_actions")
_OF_WEIGHTS = ("counts_passes", "pools_numbers", "weighs_risks")


@register_layout
@dataclass(frozen=True, eq=False, kw_only=True)
class Board(GameLayout):
    """How to read a frame as planes in the mover's view, and where each action is played.

    The planes lose nothing of a frame, whose last entry is the player to move. An unsuitable
    description therefore only slows learning down.
    """

    name = "board"
    model = Model("BoardNetwork", "resnet", "conv", reads_parts=True)
    shows_last_move = True
    declarable = "action_layout"

    height: int
    width: int
    entries: IndexArray
    """`[2, P, N]` for each player to move, the flat index in a frame that each square shows.
    The index after the last number stands for padding, which is 0.
    """
    levels: npt.NDArray[np.float64]
    """`[2, P, L]` values of those entries, padded with NaN. A binary plane with levels marks the
    entries that have one of them. Any other plane shows the entries that have none of them.
    """
    is_binary: npt.NDArray[np.bool_]
    """`[P]` whether a plane holds only 0 and 1."""
    handover: IndexArray
    """`[P N]` the permutation that turns one player's view into the other's. It is its own inverse.
    """
    squares: IndexArray
    """`[2, A, M]` where each player's actions are played, in that player's view; `N` for none."""
    options: IndexArray
    """`[2, A]` what distinguishes the actions of a square, such as a direction. Actions without a
    square have the highest numbers, one each.
    """
    has_chance: bool = False
    """Whether chance follows a move, so that a predicted position is an afterstate."""
    soft_ends: bool = False
    """Whether the search uses the probability of the game's end. Otherwise it is rounded."""
    counts_passes: bool = False
    """Whether a position with stacked frames has a plane for the number of consecutive passes."""
    pays_only_at_end: bool = False
    """Whether the search ignores the predicted reward of a move after which the game continues."""
    counter_steps: npt.NDArray[np.float64] | None = None
    """`[P]` the step of each plane that shows one counter or flag on all squares; 0 for others."""
    pieces: IndexArray | None = None
    """`[A]` for an action that is played wherever a piece stands, its plane; -1 for the others."""
    conditions: IndexArray | None = None
    """`[M]` planes. An action is then played on the one of its squares that its plane marks."""
    pools_numbers: bool = False
    """Whether the network treats a score or a reserve as one number, although it fills a plane."""
    destinations: IndexArray | None = None
    """`[2, A]` the second square of each action, like `squares`. None if moves have none."""
    weighs_risks: bool = False
    """Whether the value of an afterstate also depends on the move that led to it."""

    @property
    def is_number(self) -> npt.NDArray[np.bool_]:
        """`[P]` the planes that `pools_numbers` applies to."""
        is_uniform: npt.NDArray[np.bool_] = (self.entries[0] == self.entries[0, :, :1]).all(1)
        return is_uniform & self.pools_numbers

    @property
    def num_planes(self) -> int:
        """`P`."""
        return len(self.is_binary)

    @property
    def num_square_options(self) -> int:
        """The number of options that are played on a square; at least 1."""
        return int(self.options[self.squares[..., 0] < self.num_cells].max(initial=0)) + 1

    @property
    def num_unplaced_actions(self) -> int:
        """The number of actions without a square."""
        return int((self.squares[0, :, 0] == self.num_cells).sum())

    @property
    def num_cells(self) -> int:
        """`N`."""
        return self.height * self.width

    @property
    def is_symbolic(self) -> bool:
        """Whether all planes are binary."""
        return bool(self.is_binary.all())

    @property
    def summary(self) -> str:
        """Describes the board for the log."""
        return f"a board of {self.height}x{self.width} squares"

    @classmethod
    def detect(cls, sample: Sample) -> Match | str:
        """Finds the planes, the action layout and the symmetries."""
        from muzero.layouts.board.detection import detect

        return detect(sample, cls)

    @classmethod
    def find_channels(cls, env: EnvConfig) -> str | None:
        """Returns the axis of the planes, if the moves fit another one than the usual."""
        from muzero.layouts.board.detection import find_channels

        return find_channels(env)

    @classmethod
    def fit(cls, command: Command, task: TaskDescription) -> Command:
        """Adds the network, its transition and its policy head."""
        from muzero.layouts.board.fit import fit_move_head, fit_network, fit_transition

        command = fit_network(command)
        if not isinstance(task.found, cls):
            return command
        return fit_move_head(fit_transition(command, task, task.found), task.found)

    @classmethod
    def fit_training(cls, command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
        """Adds the optimizer, the loss weights and the returns."""
        from muzero.layouts.board.fit import fit_training

        return fit_training(command, spec, task)

    @classmethod
    def early_settings(cls, command: Command, task: TaskDescription) -> dict[str, Any]:
        """Returns fewer blocks, and priorities for the ends of long games."""
        from muzero.layouts.board.fit import early_settings

        return early_settings(command, task)

    def why_not_chosen(self, config: Config, task: TaskDescription) -> str | None:
        """Prefers a latent model if the command stacks more frames than the network reads."""
        if (count := config.env.num_stacked_frames) > 2 and not self.counts_passes:
            return f"the board network reads at most 2 frames, and env.num_stacked_frames={count}"
        return None

    def inherited(self, source: Config, config: Config) -> Board:
        """Keeps the planes, the view and the counters that the source was trained with."""
        theirs = saved_layout(source.env)
        if not isinstance(theirs, Board):
            flags: dict[str, Any] = dict.fromkeys(_OF_WEIGHTS, False)
            return replace(self, **flags)
        of_frames = "name", "encoding", "kwargs"
        is_same = all(
            getattr(source.env, x, None) == getattr(config.env, x, None) for x in of_frames
        )
        shapes = [(each.entries.shape, each.squares.shape) for each in (self, theirs)]
        if not is_same or not (shapes[0] == shapes[1] or _has_same_sizes(source, config)):
            return replace(self, **{name: getattr(theirs, name) for name in _OF_WEIGHTS})
        return replace(
            theirs,
            has_chance=self.has_chance,
            soft_ends=self.soft_ends,
            pays_only_at_end=self.pays_only_at_end,
        )

    @classmethod
    def has_network(cls, network: NetworkConfig) -> bool:
        """Returns whether a residual network without another layout predicts changes."""
        is_changes = (network.kind, network.transition) == ("resnet", "changes")
        return is_changes and network.encoder != "grid"

    @classmethod
    def network_problems(cls, config: Any, spec: NetworkSpec) -> Iterator[str]:
        """Yields a message if a requirement of predicted changes is not met."""
        from muzero.network.changes.base import unmet

        game = "a two-player game whose actions are played on a board (see docs/games.md)"
        counts_passes = isinstance(spec.state_layout, cls) and spec.state_layout.counts_passes
        own = {
            game: isinstance(spec.state_layout, cls),
            "network.downsample=1": config.downsample == 1,
            "env.num_stacked_frames=1 or 2": spec.num_stacked_frames <= 2 or counts_passes,
        }
        yield from unmet(config, spec, own)
        board = spec.state_layout
        if config.move_head and isinstance(board, cls) and board.destinations is None:
            yield (
                "network.move_head is true, but the moves of this game were not seen to lead from "
                "one square to another; set it to false"
            )

    def build(self, config: Any, spec: NetworkSpec, **supports: Support) -> MuZeroNetwork:
        """Builds the network from its settings."""
        from muzero.layouts.board.network import build

        return build(config, spec, **supports)

    def fault_finder(self, spec: EnvSpec, *, has_learned_model: bool) -> FaultFinder | None:
        """Checks for values that no plane shows, or that a binary plane cannot predict."""
        scales = value_scales(spec)
        size = len(scales) if len(scales) > 1 else prod(spec.frame_shape)
        scales = np.broadcast_to(scales, size)
        entries = self.entries[0]
        has_levels = ~np.isnan(self.levels[0]).all(1)
        bits = entries[self.is_binary & ~has_levels & has_learned_model].ravel()
        bits = bits[bits < size]

        # A board of codes has no plane for other values if its space allows none.
        is_number = (entries == entries[:, :1]).all(1)
        codes = []
        for own in np.unique(entries[has_levels & ~is_number], axis=0):
            planes = (entries == own).all(1)
            if self.is_binary[planes].all():
                codes.append((own[own < size], np.append(self.levels[0, planes, 0], 0.0)))

        def find(values: Array) -> Iterator[Fault]:
            yield from third_values(values[:, bits] * scales[bits], bits)
            for own, levels in codes:
                distances = np.abs((values[:, own] * scales[own])[..., None] - levels).min(2)
                for entry in own[(distances > TOLERANCE).any(0)].tolist():
                    problem = "has a value outside of its space, which is read as 0"
                    yield Fault(entry, problem, is_misread=True)

        return find if len(bits) or codes else None

    def diagram(self, games: Games, sources: Sequence[Source]) -> Diagram:
        """Returns the board on which a person plays."""
        from muzero.layouts.board.diagram import BoardDiagram

        return BoardDiagram(self, games, sources)


def _has_same_sizes(source: Config, config: Config) -> bool:
    """Whether a source's board fits, although its version of the detection found other planes."""
    from muzero.envs.registry import describe_env

    theirs, own = (saved_interface(x).get("spec") for x in (source.env, describe_env(config.env)))
    return bool(theirs and own and all(theirs[name] == own[name] for name in _SIZES))
