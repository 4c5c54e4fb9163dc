"""The training settings that the layouts of two-player games share."""

from __future__ import annotations

from typing import TYPE_CHECKING

from muzero.config.presets import block

if TYPE_CHECKING:
    from muzero.envs.base import EnvSpec
    from muzero.envs.task.description import TaskDescription
    from muzero.layouts.base import Command

MAX_LAMBDA, RETURNS_PER_GAME = 0.95, 7.0
"""Lambda is raised until a game lasts `RETURNS_PER_GAME` times the horizon `1 / (1 - lambda)`."""
LEGAL_WEIGHT_PER_ACTION = 1 / 8
AUXILIARY_LEGAL_WEIGHT = 1 / 32
"""Per action, for runs that search with the rules."""


def fit_optimizer(command: Command, *blocks: str) -> Command:
    """Adds Muon with the settings of the board network and `blocks`, unless another is named."""
    if command.config.learner.optimizer != "muon" and (coupled := command.coupled("optimizer")):
        return coupled
    return command.choose(block("muon", "board_muon", *blocks), "Muon learns more in each step")


def fit_legal_weight(command: Command, spec: EnvSpec) -> Command:
    """Weighs the loss of the legal moves by the number of actions."""
    weight = LEGAL_WEIGHT_PER_ACTION * spec.num_actions
    reason = f"the search must know which of {spec.num_actions:,} actions are legal"
    if command.config.search.dynamics == "rules":
        weight = AUXILIARY_LEGAL_WEIGHT * spec.num_actions
        reason = "the legal moves are a dense signal of what the pieces can do"
    if weight > command.config.learner.legal_loss_weight:
        command = command.choose({"learner.legal_loss_weight": weight}, reason)
    return command


def fit_returns(command: Command, task: TaskDescription) -> Command:
    """Lengthens the returns of a long game."""
    td_lambda = min(round(1.0 - RETURNS_PER_GAME / task.game_length, 2), MAX_LAMBDA)
    if td_lambda > command.config.targets.td_lambda:
        reason = "the outcome of a long game has to reach its early moves"
        command = command.choose({"targets.td_lambda": td_lambda}, reason)
    return command
