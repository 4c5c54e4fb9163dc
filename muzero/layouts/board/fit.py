"""The settings of a board that depend on the game and the budget."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np

from muzero.config.presets import block
from muzero.envs.base import EnvSpec
from muzero.envs.task.description import TaskDescription
from muzero.layouts.two_players import fit_legal_weight, fit_optimizer, fit_returns

if TYPE_CHECKING:
    from muzero.layouts.base import Command
    from muzero.layouts.board.layout import Board

FIRST_BLOCKS = 2
RARE_ENDS = 40
"""Moves of a random game. In shorter ones, uniform replay has enough ends."""
MANY_PLANES = 12
"""The plain transition passes too few features to tell this many kinds of pieces apart."""
UNROLLED_WITH_RULES = 0.125
"""Above 0, since such an agent can still be exported, or loaded with `search.dynamics=learned`."""
_POOLING = ("global_pooling", "pooled_legality", "plane_sums", "line_size")


def fit_network(command: Command) -> Command:
    """Adds the board network, with its usual widths or those of `init_from`."""
    config = command.composed
    source = command.source
    usual = block("board_network")
    if command.named_layout and command.named_layout.name == "board":
        theirs = source and source.network
        pooling = {f"network.{x}": getattr(theirs, x, usual[f"network.{x}"]) for x in _POOLING}
        return command.choose(pooling, "the network reads a board")
    if "network" in command.given:
        return command

    reason = "the actions are played on a board"
    if source is not None:
        names = *source.network.widths, *_POOLING
        widths = {f"network.{name}": getattr(source.network, name) for name in names}
        reason += ", and the weights of init_from have these widths"
    else:
        widths = usual
    if config.network.size is not None:
        widths = {f"network.{name}": widths[f"network.{name}"] for name in _POOLING}
    return command.choose({"network": "board"} | widths, reason)


def fit_transition(command: Command, task: TaskDescription, board: Board) -> Command:
    """Selects the pooled transition, which takes twice as long, for the rules that need it."""
    if not board.has_network(command.config.network):
        return command
    has_counter = board.counter_steps is not None and board.counter_steps[~board.is_binary].any()
    needs = {
        "moves change whole groups of pieces": task.changes_regions,
        "the game has many kinds of pieces": _num_piece_planes(board) >= MANY_PLANES,
        "the observation has a counter": has_counter,
    }
    if (source := command.source) is not None:
        needs = {"init_from has it": getattr(source.network, "pooled_transition", False)}
    reason = next((reason for reason, applies in needs.items() if applies), None)
    return command.choose({"network.pooled_transition": True}, reason) if reason else command


def fit_move_head(command: Command, board: Board) -> Command:
    """Selects the move head for moves between two squares, unless `init_from` has a dense head."""
    if not board.has_network(command.config.network):
        return command
    is_chosen = board.destinations is not None
    reason = "moves lead from one square to another"
    if (source := command.source) is not None:
        is_chosen = getattr(source.network, "move_head", False)
        reason = "init_from has it"
    return command.choose({"network.move_head": True}, reason) if is_chosen else command


def _num_piece_planes(board: Board) -> int:
    """Returns the number of planes, without the steps of scores and reserves."""
    is_number = (board.entries[0] == board.entries[0, :, :1]).all(1)
    return int(board.num_planes - (is_number & ~np.isnan(board.levels[0]).all(1)).sum())


def fit_training(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    """Adds the optimizer, the loss weights and the returns."""
    command = command.choose(block("board_training"), "they suit the board network")
    command = fit_optimizer(fit_returns(command, task))
    # In self-play, unrolled steps also double the use of each game, which is worth their time.
    if command.config.search.dynamics == "rules" and command.config.data.offline:
        reason = "the search does not use the learned transition, and the games are recorded"
        command = command.choose({"learner.unroll_fraction": UNROLLED_WITH_RULES}, reason)
    if task.has_chance:
        # Chance decides the legal moves, and the model's search stops before it needs them.
        return command.choose({"learner.legal_loss_weight": 0.5}, "the game has chance")
    return fit_legal_weight(command, spec)


def early_settings(command: Command, task: TaskDescription) -> dict[str, Any]:
    """Begins with a shallow network, and with the ends of games, from which the rest is learned."""
    config = command.config
    if config.init_from:
        return {}
    is_free = "network" not in command.given and config.network.size is None
    settings = {"network.num_blocks": FIRST_BLOCKS} if is_free else {}
    plays = config.replay.max_env_steps is None and not config.data.paths
    has_rare_ends = task.game_length >= RARE_ENDS and not task.has_chance
    if plays and has_rare_ends and config.search.dynamics == "learned":
        settings |= block("board_early")
    return settings
