"""Fits `algorithm=muzero` to a two-player game, from what random games show."""

from dataclasses import replace
from typing import Any, cast

from muzero.config.environments import EnvConfig, OpenSpielConfig
from muzero.config.networks import MLPConfig
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.interface import DERIVED, saved_interface, saved_layout
from muzero.envs.registry import describe_env, has_two_players, make_spec
from muzero.envs.task.description import TaskDescription
from muzero.layouts.base import GameLayout, Unsuitable
from muzero.layouts.registry import as_entry, network_layout
from muzero.train.resolve import entities, games
from muzero.train.resolve.command import Command, source_config
from muzero.train.resolve.requirements import CHANCE_CODES, Requirements, of_layout, why_unmet


def requirements(command: Command) -> Requirements | None:
    """Returns those of a single player's layout. Two players get a latent model if they need one.

    Raises:
        Unsuitable: The task has one player and no layout.
    """
    if has_two_players(command.composed.env):
        return None
    return of_layout(entities.describe(command)[1])


def fit(command: Command) -> Command:
    """Adds the network and the settings that suit the game.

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
    if _is_backgammon(command.composed.env):
        reason = "backgammon has no board to derive the mover's view from"
        command = command.coupled("view") or command.choose({"env.encoding": "mover_view"}, reason)
    command = games.fit_channels(command)

    env = describe_env(command.before_presets.env)
    spec = make_spec(env)
    if getattr(command.composed.env, "num_players", 2) == 1:
        command = command.note("Using env.num_players=2: two players take turns in random play")
    task = _describe(command)
    if file := command.custom_file:
        command = command.note(
            f"Keeping the network and the settings that {file} may have set; network=board selects "
            "the board network"
        )
    else:
        source = command.source
        stated = getattr(env, "stochastic", None)
        has_chance = (task.has_chance if stated is None else stated) or _source_has(
            source, "has_chance"
        )
        if "experiment" in command.given:
            command = command.note(
                f"Keeping the network of experiment={command.given['experiment']}"
            )
        else:
            try:
                command = _fit_network(command, task, has_chance)
            except Unsuitable as error:
                command = _latent_network(command.pass_over("muzero", str(error)), has_chance)
        command = _fit_history(command, spec, task)
        command = games.fit_training(command, spec, replace(task, has_chance=has_chance))
        # The weights of a source that marks none have no input for that.
        if task.found and has_chance and (source is None or _source_has(source, "has_chance")):
            task = replace(task, found=replace(cast("Any", task.found), has_chance=True))
    for fallback in task.fallbacks:
        command = command.fall_back(fallback)
    if command.config.env.num_stacked_frames < task.num_frames:
        command = command.warn(
            f"{env.name}: a move can leave the position unchanged, and the network does not see "
            f"such passes. If they can end the game, it needs {task.num_frames} stacked frames "
            "(env.num_stacked_frames)"
        )
    return command.with_derived(_entry(task, command.composed))


def layout_entry(config: Config, task: TaskDescription) -> dict[str, Any] | None:
    """Returns the entry `DERIVED` for a recipe that names its network."""
    if task.num_players == 2:
        return _entry(task, config)
    if config.network.is_scalar and task.found is not None:
        return as_entry(entities.run_layout(config, task))
    return None  # the network's checks report that


def _entry(task: TaskDescription, config: Config) -> dict[str, Any]:
    source = source_config(config)
    if task.found and source is not None and source is not config:
        task = replace(task, found=task.found.inherited(source, config) or task.found)
    return task.entry()


def _is_backgammon(env: EnvConfig) -> bool:
    return isinstance(env, OpenSpielConfig) and env.game.partition("(")[0] == "backgammon"


def _describe(command: Command) -> TaskDescription:
    """Keeps the layout of the command's network or of `init_from`, if it fits."""
    task = command.describe(command.layout)
    source = command.source
    # Without `network=`, the backbone is an MLP only because none has been chosen yet.
    named = "network" in command.given and network_layout(command.composed.network, GameLayout)
    wanted = named or (saved_layout(source.env) if source else None)
    if wanted is None or wanted.name == task.layout or not (named or task.found):
        return task
    kept = command.describe(wanted.name)
    return kept if kept.found else task


def _fit_network(command: Command, task: TaskDescription, has_chance: bool) -> Command:
    """Adds a network that predicts what a move changes, or a latent one if the command needs it.

    Raises:
        Unsuitable: The game, or the network of `init_from`, does not allow such a prediction.
    """
    config = command.composed
    if (named := command.named_layout) and issubclass(named, GameLayout):
        return named.fit(command, task)
    source = source_config(config)
    if source is not None and not source.network.reads_layout:
        raise Unsuitable(f"init_from={config.init_from} has a latent model")

    layout = task.found
    reason = task.misfits[0] if task.misfits else task.evidence["layout"]
    is_named = command.given.get("algorithm") == "muzero"
    if layout and (is_named or (reason := layout.why_not_chosen(config, task) or "") == ""):
        has_afterstates = has_chance and config.search.dynamics == "learned"
        if unmet := why_unmet(command, of_layout(layout, has_afterstates=has_afterstates)):
            return _latent_network(command.pass_over("muzero", unmet, "latent"), has_chance)
        return layout.fit(replace(command, hypothesis=task.hypothesis), task)
    if "network" in command.given and config.network.reads_layout:
        return command
    raise Unsuitable(reason)


def _source_has(source: Config | None, flag: str) -> bool:
    """Returns whether the layout of `init_from` has this flag set."""
    parts = saved_interface(source.env).get(DERIVED, {}) if source else {}
    return any(part.get(flag) for part in parts.values())


def _fit_history(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    """Shows the network the last moves, if the game has passes or turns of several parts."""
    config = command.config
    layout = network_layout(config.network, GameLayout)
    takes_history = layout is not None or config.network.built_transition in ("latent", "codes")
    if not (command.may_stack_frames and takes_history):
        return command
    if task.num_frames > config.env.num_stacked_frames:
        reason = "a move can leave the position unchanged, so one frame does not show a pass"
        return command.choose({"env.num_stacked_frames": task.num_frames}, reason)
    if layout and layout.shows_last_move and spec.turn_order == "repeated":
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
    allows_codes = not chooses_model and why_unmet(command, CHANCE_CODES) is None
    if learns_chance and isinstance(config.env, OpenSpielConfig) and allows_codes:
        codes = {"network.transition": "codes", "network.encoder": "flat"}
        command = command.choose(codes, "the model learns the chance outcomes")
    return command
