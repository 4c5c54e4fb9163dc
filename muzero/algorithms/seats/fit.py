"""Fits `algorithm=seats` to the size of the game and to the budget."""

from dataclasses import replace
from operator import attrgetter

from muzero.config.environments import GymConfig
from muzero.config.presets import block
from muzero.config.schema import Config
from muzero.config.validate import check
from muzero.envs.registry import make_spec
from muzero.train.resolve.command import Command

LARGE_MOVE = 1_536
"""Numbers in a frame and a policy above which fewer moves are kept and processed at once."""
_SCALED = {
    "selfplay.num_games": 4,
    "replay.capacity": 512,
    "replay.min_size": 64,
    "learner.batch_size": 32,
}
"""The settings that shrink for large moves, each with its lowest value."""


def fit(command: Command) -> Command:
    """Adds the settings that suit the game's speed, size and budget."""
    given, is_debug = command.given, "debug" in command.given
    if "network" in given and command.composed.network.kind != "mlp":
        raise ValueError(
            f"network={given['network']}: games with seats support only network=mlp; "
            "network.hidden_sizes sets its widths"
        )
    if is_debug:
        command = command.insist({"evaluation.num_simulations": 0}, "seats play without a search")
    elif isinstance(command.composed.env, GymConfig):
        command = command.insist(block("pettingzoo"), "PettingZoo games are slow to step")
    command = command.restate("seats", "evaluation")
    config = command.config
    check(config)
    spec = make_spec(config.env)
    size = spec.frame_shape[0] + spec.num_actions
    if size >= LARGE_MOVE and not is_debug:
        scaled = {
            name: max(attrgetter(name)(config) // (size // LARGE_MOVE + 1), lowest)
            for name, lowest in _SCALED.items()
        }
        command = command.insist(scaled, f"a move has {size:,} features and actions")
    if (budget := config.replay.max_env_steps) is not None and not is_debug:
        # More steps would overfit the last few moves. At least half of all moves are trained on.
        num_steps = int(budget / 2 * config.replay.samples_per_insert / config.learner.batch_size)
        reason = f"the budget is {budget:,} steps"
        command = command.insist({"learner.num_steps": max(num_steps, 1)}, reason)
    return command


def complete(config: Config) -> Config:
    """Fills in the settings that a probe decides for other games; none applies to seats."""
    env, discount = config.env, config.targets.discount
    if isinstance(env, GymConfig):
        env = replace(env, action_repeat=1, reward_scale=1.0, stochastic=False)
        env = replace(env, previous_action=False, normalize_observations=False)
    return replace(
        config,
        env=env,
        targets=replace(config.targets, discount=1.0 if discount is None else discount),
        evaluation=replace(config.evaluation, num_simulations=0),
    )
