"""Fits `algorithm=muzero` to a two-player game, from what random games show."""

from dataclasses import replace
from typing import Any

from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.config.legacy import transition_of
from muzero.config.networks import NUM_CHANCE_CODES, MLPConfig
from muzero.config.schema import Config
from muzero.config.validate import problems
from muzero.envs.base import EnvSpec
from muzero.envs.interface import DERIVED, saved_interface
from muzero.envs.registry import describe_env, has_two_players, make_spec
from muzero.envs.task.board import Board, from_plain, to_plain
from muzero.envs.task.derive import Derived, find_channels
from muzero.envs.task.description import TaskDescription
from muzero.train.resolve import entities, games
from muzero.train.resolve.command import (
    Command,
    Settings,
    Unsuitable,
    block,
    group_settings,
    source_config,
)
from muzero.train.resolve.sizes import core_minutes

SHORT_RUN = 3.0
"""In core minutes. Less gets two residual blocks."""
COUNTS_HIDDEN_SIZES = (128, 128)
MANY_PLANES = 12
"""The plain transition passes too few features to tell this many kinds of pieces apart."""
_POOLING = ("global_pooling", "pooled_legality")
_WIDTHS = ("num_channels", "num_blocks", "head_channels", "head_hidden_size", *_POOLING)


def fit(command: Command, *, borrows: bool = False) -> Command:
    """Adds the network and the settings that suit the game.

    Args:
        borrows: Whether to learn a latent model instead of the changes of a position.

    Raises:
        Unsuitable: The task has no layout.
    """
    if not has_two_players(command.composed.env):
        return entities.fit(command)
    if make_spec(command.composed.env).actions.is_row:
        raise ValueError(
            "algorithm=muzero needs a two-player game with discrete actions, but this one has "
            "vectors as actions; use algorithm=latent"
        )
    command = command.restate("muzero", "search", "targets", "evaluation")
    if _is_backgammon(command.composed.env) and not command.changes("env.frame_shape"):
        reason = "backgammon has no board to derive the mover's view from"
        command = command.choose({"env.encoding": "mover_view"}, reason)
    env = describe_env(command.config.env)
    is_free = not command.changes("env.channels") and command.composed.init_from is None
    if is_free and not command.custom_file and (channels := find_channels(env)):
        reason = "the moves of random games fit that reading of the board"
        command = command.choose({"env.channels": channels}, reason)
        env = describe_env(command.config.env)

    spec = make_spec(env)
    task = command.describe("any")
    derived = _derived(task)
    if file := command.custom_file:
        command = command.note(
            f"Keeping the network and the settings that {file} may have set; network=board selects "
            "the board network"
        )
    else:
        source = source_config(command.composed)
        stated = getattr(env, "stochastic", None)
        has_chance = (task.has_chance if stated is None else stated) or _source_has(
            source, "has_chance"
        )
        if "experiment" in command.given:
            command = command.note(
                f"Keeping the network of experiment={command.given['experiment']}"
            )
        elif borrows:
            command = _latent_network(command, has_chance)
        else:
            command = _fit_transition(_fit_network(command, derived), derived)
        command = _fit_history(command, spec, derived)
        command = _give_way(games.fit_training(command, spec, derived, has_chance))
        # The weights of a source that marks none have no input for that.
        if has_chance and (source is None or _source_has(source, "has_chance")):
            derived = derived.with_chance()
    if derived.why_no_symmetries:
        command = command.fall_back(f"no symmetries, because {derived.why_no_symmetries}")
    if command.config.env.num_stacked_frames < derived.num_frames:
        command = command.warn(
            f"{env.name}: a move can leave the position unchanged, and the network does not see "
            f"such passes. If they can end the game, it needs {derived.num_frames} stacked frames "
            "(env.num_stacked_frames)"
        )
    if command.composed.search.dynamics == "learned" and "search.dynamics" not in command.stated:
        condition = " (if its state can be copied)" if isinstance(env, GymConfig) else ""
        command = command.note(
            f"The search learns the rules. search.dynamics=rules lets it use those of {env.name} "
            f"instead{condition}, which usually plays better after the same time"
        )
    return command.with_derived(_plain(derived, command.composed))


def saved_layout(config: Config, task: TaskDescription) -> dict[str, Any] | None:
    """Returns the entry `DERIVED` for a recipe that names its network."""
    if task.game is not None:
        return _plain(task.game, config)
    has_layout = config.network.has_entities and task.entities is not None
    return (
        entities.saved_layout(config, task) if has_layout else None
    )  # the network's checks object


def _derived(task: TaskDescription) -> Derived:
    """Returns the conversion of a game, with any properties that its environment declares."""
    return (task.game or Derived(0.0))._replace(
        game_length=task.game_length,
        branching_factor=task.branching_factor,
        num_frames=task.num_frames,
    )


def _plain(derived: Derived, config: Config) -> dict[str, Any]:
    source = source_config(config)
    if derived.board and source is not None and source is not config:  # its weights fix the planes
        board = replace(derived.board, counts_passes=_source_has(source, "counts_passes"))
        derived = derived._replace(board=_with_source_view(board, source, config))
    parts = {"board": derived.board, "counts": derived.counts, "symmetries": derived.symmetries}
    return {name: to_plain(part) for name, part in parts.items() if part is not None}


def _with_source_view(board: Board, source: Config, config: Config) -> Board:
    """Keeps the view and the counters that the source's weights were trained with."""
    saved = saved_interface(source.env).get(DERIVED, {}).get("board")
    of_frames = "name", "encoding", "kwargs"
    is_same = all(getattr(source.env, x, None) == getattr(config.env, x, None) for x in of_frames)
    if saved is None or not is_same:
        return board
    theirs = Board(**from_plain(saved))
    if (theirs.entries.shape, theirs.squares.shape) != (board.entries.shape, board.squares.shape):
        return board
    return replace(
        theirs,
        has_chance=board.has_chance,
        soft_ends=board.soft_ends,
        pays_only_at_end=board.pays_only_at_end,
    )


def _is_backgammon(env: EnvConfig) -> bool:
    return isinstance(env, OpenSpielConfig) and env.game.partition("(")[0] == "backgammon"


def _fit_network(command: Command, derived: Derived) -> Command:
    """Adds a network that predicts what a move changes."""
    config = command.composed
    source = source_config(config)
    if command.given.get("network") == "board" and transition_of(config.network) == "changes":
        pooling = {f"network.{x}": getattr(source and source.network, x, True) for x in _POOLING}
        return command.choose(pooling, "the network reads a board")
    if source is not None and transition_of(source.network) != "changes":
        raise Unsuitable(f"init_from={config.init_from} has a latent model")

    # With the rules, a plain MLP is faster, and is enough unless numbers are one-hot.
    needs_counts = config.search.dynamics == "learned" or source is not None
    has_counts = derived.counts is not None and (needs_counts or derived.counts.is_one_hot)
    if has_counts and derived.num_frames > 1 and _may_stack_frames(command):
        raise Unsuitable(
            "counts do not show the passes that end a game; add their number to the observation"
        )
    if derived.board is None:
        command = command.reject("env.ownership")
    if "network" in command.given and not (has_counts and command.given["network"] == "mlp"):
        return command.reject("network")
    if has_counts:
        counts: Settings = {"network.transition": "changes"}
        if config.network.size is None:
            sizes = getattr(source and source.network, "hidden_sizes", COUNTS_HIDDEN_SIZES)
            counts["network.hidden_sizes"] = list(sizes)
        return command.insist(counts, "the observation is a list of counts")
    if derived.board is None:
        raise Unsuitable(_why_no_board(make_spec(config.env)))

    reason = "the actions are played on a board"
    if source is not None:
        widths = {f"network.{name}": getattr(source.network, name) for name in _WIDTHS}
        reason += ", and the weights of init_from have these widths"
    else:
        widths = block("board_network")
        if (core_minutes(command.config) or SHORT_RUN) < SHORT_RUN:
            widths["network.num_blocks"] = 2
            reason += f", and the budget is worth less than {SHORT_RUN:.0f} core minutes"
    if config.network.size is not None:
        widths = {f"network.{name}": widths[f"network.{name}"] for name in _POOLING}
    return command.choose({"network": "board"} | widths, reason)


def _why_no_board(spec: EnvSpec) -> str:
    if spec.layout is not None or len(spec.frame_shape) != 3:
        return (
            "no board was found in the observation; return one array [planes, rows, columns], with "
            "other numbers as constant planes (see docs/games.md)"
        )
    return (
        "the actions are not played on a board; if they are, declare the square of each in "
        "action_layout (see docs/games.md)"
    )


def _fit_transition(command: Command, derived: Derived) -> Command:
    """Selects the pooled transition, which takes twice as long, for the rules that need it."""
    board = derived.board
    if board is None or not games.has_board_network(command.config):
        return command
    has_counter = board.counter_steps is not None and board.counter_steps[~board.is_binary].any()
    needs = {
        "moves change whole groups of pieces": derived.changes_regions,
        "the game has many kinds of pieces": board.num_planes >= MANY_PLANES,
        "the observation has a counter": has_counter,
    }
    if (source := source_config(command.composed)) is not None:
        needs = {"init_from has it": getattr(source.network, "pooled_transition", False)}
    reason = next((reason for reason, applies in needs.items() if applies), None)
    return command.choose({"network.pooled_transition": True}, reason) if reason else command


def _source_has(source: Config | None, flag: str) -> bool:
    """Returns whether the board or the counts of `init_from` have this flag set."""
    parts = saved_interface(source.env).get(DERIVED, {}) if source else {}
    return any(part.get(flag) for part in parts.values())


def _may_stack_frames(command: Command) -> bool:
    return command.composed.init_from is None and "env.num_stacked_frames" not in command.stated


def _fit_history(command: Command, spec: EnvSpec, derived: Derived) -> Command:
    """Shows the network the last moves, if the game has passes or turns of several parts."""
    config = command.config
    has_board = games.has_board_network(config)
    takes_history = has_board or transition_of(config.network) in ("latent", "codes")
    if not (_may_stack_frames(command) and takes_history):
        return command
    if derived.num_frames > config.env.num_stacked_frames:
        reason = "a move can leave the position unchanged, so one frame does not show a pass"
        return command.choose({"env.num_stacked_frames": derived.num_frames}, reason)
    if has_board and spec.turn_order == "repeated":
        reason = "a player may move twice in a row, and the first move can restrict the second"
        return command.choose({"env.num_stacked_frames": 2}, reason)
    return command


def _latent_network(command: Command, has_chance: bool) -> Command:
    config = command.composed
    given = command.given
    if "network" in given:
        return command
    named = {name.split(".")[1] for name in given if name.startswith("network.")}
    # Otherwise the command was written for the network that it has.
    if named <= {"size"} and isinstance(config.network, MLPConfig):
        command = command.choose({"network": "mlp_residual"}, "a move changes few features")
    chooses_model = named & {"transition", "encoder", "num_channels", "memory", "transition_size"}
    learns_chance = has_chance and config.search.dynamics == "learned"
    if learns_chance and isinstance(config.env, OpenSpielConfig) and not chooses_model:
        codes = {"network.num_chance_codes": NUM_CHANCE_CODES, "network.encoder": "flat"}
        command = command.choose(codes, "the model learns the chance outcomes")
    return command


def _give_way(command: Command) -> Command:
    """Resets each automatic setting that conflicts with the command to the schema's default."""
    conflicts = problems(command.config)
    for name in group_settings("algorithm", "muzero") | command.chosen:
        section, _, leaf = name.partition(".")
        if not conflicts or not leaf or section in ("env", "network") or name in command.stated:
            continue
        part = getattr(command.config, section)
        default = getattr(type(part)(), leaf)
        remaining = problems(replace(command.config, **{section: replace(part, **{leaf: default})}))
        if len(remaining) < len(conflicts):
            solved = next(each for each in conflicts if each not in remaining)
            command = command.choose({name: default}, f"otherwise {solved.partition(';')[0]}")
            conflicts = remaining
    return command
