"""The training, search and budget settings of a two-player game whose network has been chosen."""

from dataclasses import replace

from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.config.networks import MLPConfig
from muzero.config.presets import block
from muzero.envs.base import EnvSpec
from muzero.envs.registry import describe_env, why_no_matches
from muzero.envs.task.description import TaskDescription
from muzero.layouts.base import GameLayout
from muzero.layouts.registry import game_channels, network_layout
from muzero.train.resolve.budget import fit_muzero_budget, reanalyze_share
from muzero.train.resolve.command import Command, Settings
from muzero.train.resolve.data_flow import Games
from muzero.train.resolve.dynamics import fit_switching
from muzero.train.resolve.roles import fit_roles
from muzero.train.resolve.schedule import fit_schedule

MOST_CANDIDATES = 64
"""Actions that the root considers in a game with more legal moves than this."""
OPENING_FRACTION, OPENING_LENGTH, MAX_OPENING_MOVES = 0.9, 0.7, 128
"""Random openings last up to `OPENING_LENGTH` of a random game. Values are learned from the end
of the game backwards, and random moves reach it cheaply.
"""
AFTERSTATE_EPSILON = 0.4
"""An afterstate's value is corrected only if its action is played."""
CHANCE_SIMULATIONS = 16
"""A position's moves share this many copies. With one draw each, no gamble could be weighed."""
MAX_POLICY_ENTRIES = 100_000_000
"""Limits the replay capacity of games with thousands of actions, to 400 MB of policy targets."""
LONG_GAME = 200
STORED_PER_LEGAL = 4
"""Sparse policies have room for this many times the mean number of legal moves."""
LEAST_STORED = 128
ROUNDS_PER_BUDGET, FEWEST_GAMES = 500, 16
"""With a budget, few games run at once, so that most are played with trained weights."""
MATCHES: Settings = {
    "evaluation.opponents": ["random"],
    "evaluation.games": 40,
    "evaluation.max_opening_moves": 4,
}
DEEPENING_SIMULATIONS = 16
"""Of an agent that values every move. They cost at least as much as a tree's 64."""
TREE_SIMULATIONS = 8
"""Of the evaluations during training. Self-play begins with as many."""
WIDE_GAME = 2 * TREE_SIMULATIONS
"""With more legal moves than this, self-play's search overlooks most of them."""


def fit_channels(command: Command) -> Command:
    """Chooses `env.channels`, if the moves fit another axis of planes than the usual one."""
    is_free = not command.changes("env.channels") and command.composed.init_from is None
    if not is_free or command.custom_file:
        return command
    if channels := game_channels(describe_env(command.before_presets.env)):
        reason = "the moves of random games fit that reading of the board"
        return command.choose({"env.channels": channels}, reason)
    return command


def fit_training(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    """Adds the settings that suit the network, the game and the budget."""
    config = command.config
    learns_model = config.search.dynamics == "learned"
    if layout := network_layout(config.network, GameLayout):
        command = layout.fit_training(command, spec, task)
    elif not isinstance(config.network, MLPConfig):
        command = command.choose(block("other_network"), "they suit a large network")
    elif learns_model:
        command = command.choose(block("latent_mlp"), "they suit an MLP with a latent model")
    follows_rule = config.network.reads_layout and "experiment" not in command.given
    if follows_rule:
        command = _fit_storage(fit_roles(command), spec, task)
    budget = config.replay.max_env_steps
    if budget and learns_model and "debug" not in command.given and not config.data.paths:
        command = _fit_budget(command, budget)
    elif num_moves := min(round(OPENING_LENGTH * task.game_length), MAX_OPENING_MOVES):
        fraction = command.chosen.get("selfplay.opening_fraction", OPENING_FRACTION)
        command = command.choose(
            {"selfplay.opening_fraction": fraction, "selfplay.max_opening_moves": num_moves},
            f"random games last {task.game_length:.0f} moves",
        )
    if follows_rule:
        command = _fit_wins(fit_switching(command, spec, task), task)
    command = _fit_search(_fit_capacity(command, spec), spec, task)
    if follows_rule or (isinstance(config.env, GymConfig) and "experiment" not in command.given):
        command = fit_evaluation(command, spec)
    if not follows_rule:
        return command
    return _fit_schedule(_fit_evaluation_search(command), spec, task)


def _fit_wins(command: Command, task: TaskDescription) -> Command:
    """Tries all moves for a win if the search covers few of them, and a move costs little."""
    config, search = command.config, command.config.search
    may_use_rules = search.dynamics == "rules" or search.switches_dynamics
    has_tree = 1 not in (search.max_depth, config.selfplay.max_depth) and not task.has_chance
    is_wide = task.branching_factor > WIDE_GAME
    is_compiled = isinstance(config.env, OpenSpielConfig)  # in Python, it triples a move's time
    if not (may_use_rules and has_tree and is_wide and is_compiled) or config.data.offline:
        return command
    reason = f"a search of few of the {task.branching_factor:.0f} legal moves misses most wins"
    return command.choose({"selfplay.finds_wins": True}, reason)


def _fit_evaluation_search(command: Command) -> Command:
    """Keeps the evaluations of a long game, or one with dice, from outlasting its training."""
    config, search = command.config, command.config.search
    if config.evaluation.num_simulations is None:  # the command's search applies
        return command

    depth = search.max_depth if search.max_learned_depth is None else None  # with either dynamics
    values_every_move = 1 in (config.selfplay.max_depth, depth) and search.kind == "gumbel"
    if values_every_move:
        settings = {"evaluation.num_simulations": DEEPENING_SIMULATIONS}
        command = command.choose(settings, "each simulation values every move")

    if config.evaluation.opponents != ["random"] or config.evaluation.exhaustive:
        return command
    if coupled := command.coupled("training_evaluations"):
        return coupled
    settings = {"evaluation.training_simulations": 1 if values_every_move else TREE_SIMULATIONS}
    return command.choose(settings, "the search of self-play is enough against random play")


def _fit_schedule(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    config = command.config
    names = ["selfplay.max_opening_moves"]
    if config.replay.max_env_steps is None:  # a budget decides it
        names.append("replay.samples_per_insert")
    if 1 not in (config.search.max_depth, config.selfplay.max_depth):
        names.append("search.num_simulations")
    if _may_learn_ownership(command, spec):
        names.append("env.ownership")

    layout = network_layout(config.network, GameLayout)
    early = layout.early_settings(command, task) if layout else {}
    if "replay.prioritized" in early and (coupled := command.coupled("priorities")):
        command = coupled
        early = {name: x for name, x in early.items() if not name.startswith("replay.")}
    num_cells = task.found.num_cells if isinstance(task.found, GameLayout) else 1
    return fit_schedule(command, Games(spec, task.game_length, num_cells), names, early)


def fit_evaluation(command: Command, spec: EnvSpec) -> Command:
    """Adds the matches of a two-player game, and their rating."""
    return _fit_elo(_fit_matches(command, spec), spec)


def _fit_matches(command: Command, spec: EnvSpec) -> Command:
    """Evaluates a Gymnasium game as an OpenSpiel game is, but with fewer of its slower games."""
    env = command.config.env
    if not isinstance(env, GymConfig) or why_no_matches(env, spec) or "evaluation" in command.given:
        return command
    if env.vectorization == "async":  # its games may be unable to share a process
        return command
    return command.choose(MATCHES, "the game has two players")


def _fit_elo(command: Command, spec: EnvSpec) -> Command:
    config = command.config
    if config.evaluation.opponents != ["random"] or why_no_matches(config.env, spec):
        return command
    return command.choose({"evaluation.elo": True}, "random play is soon always beaten")


def _may_learn_ownership(command: Command, spec: EnvSpec) -> bool:
    """Returns whether later stages can add the final board as a target."""
    config = command.config
    if not isinstance(config.env, OpenSpielConfig) or config.data.paths:
        return False
    from muzero.envs.open_spiel.games.ownership import has_ownership
    from muzero.envs.open_spiel.loading import load_game

    stores_whole_games = config.selfplay.segment_length >= (spec.max_episode_steps or 0)
    return stores_whole_games and has_ownership(load_game(config.env))


def _fit_storage(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    """Adds short segments for long games, and sparse policies for wide ones."""
    is_long = task.game_length > LONG_GAME and "selfplay.segment_length" not in command.chosen
    if is_long and not command.config.data.offline:
        reason = f"games last {task.game_length:.0f} moves"
        command = command.choose(block("long_games"), reason)
    count = max(round(STORED_PER_LEGAL * task.branching_factor), LEAST_STORED)
    if 4 * count <= spec.num_actions:  # it then saves at least half
        reason = f"about {task.branching_factor:.0f} of {spec.num_actions:,} actions are legal"
        command = command.choose({"replay.max_policy_actions": count}, reason)
    return command


def _fit_budget(command: Command, budget: int) -> Command:
    """Trains on few real moves for long, with reanalyze. Random openings would waste moves."""
    reason, most = f"the budget is {budget:,} moves", command.config.selfplay.num_games
    settings: Settings = {
        "selfplay.num_games": min(max(budget // ROUNDS_PER_BUDGET, FEWEST_GAMES), most)
    }
    if command.turns_reanalyze_off:
        settings["replay.capacity"] = block("board_budget")["replay.capacity"]
    else:
        settings |= block("reanalyze", "board_budget")
    command = fit_muzero_budget(command.choose(settings, reason))
    if not command.config.reanalyze.takes_leases:
        return command
    return command.choose({"reanalyze.max_share": reanalyze_share(command.config, 1.0)}, reason)


def _fit_capacity(command: Command, spec: EnvSpec) -> Command:
    replay = command.config.replay
    capacity = replay.capacity
    most = max(MAX_POLICY_ENTRIES // spec.num_actions, 10_000)
    if most < capacity:
        reason = f"each policy target has {spec.num_actions:,} actions"
        command, capacity = command.choose({"replay.capacity": most}, reason), most
    if (least := 4 * replay.min_size) > capacity:
        command = command.choose({"replay.capacity": least}, "it is four times replay.min_size")
    return command


def _omits_state(command: Command) -> bool:
    """Returns whether a model of changes lacks what it needs to know the legal moves."""
    config = command.config
    return command.probe.played(replace(config, env=describe_env(config.env))).omits_state


def _fit_search(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    """Trades the search's depth for breadth in the games where depth is expensive."""
    has_rules = command.composed.search.dynamics == "rules"
    searches_changes = not has_rules and command.config.network.reads_layout
    has_afterstates = searches_changes and task.has_chance
    shallow: Settings = {"search.max_depth": 1}
    switches = command.config.search.switches_dynamics
    if switches and "search.max_depth" not in command.stated:
        shallow["search.max_learned_depth"] = 1
    if has_afterstates:
        one_move: Settings = shallow | {"selfplay.epsilon": AFTERSTATE_EPSILON}
        if isinstance(command.config.env, GymConfig):
            one_move["env.stochastic"] = False  # it would ask for chance codes
        command = command.choose(one_move, "the model predicts afterstates")
    elif searches_changes and _omits_state(command):
        reason = "observations omit state, so a deeper search would play illegal moves"
        command = command.choose(shallow, reason)
    if coupled := command.coupled("evaluation_simulations"):
        reason = "the command's simulations also apply to evaluation"
        return coupled.choose({"evaluation.num_simulations": None}, reason)

    broad = command
    if has_afterstates or (task.has_chance and has_rules):
        count = min(spec.num_actions, command.config.search.num_simulations)
        settings = {"selfplay.num_simulations": count, "search.max_num_considered_actions": count}
        if has_rules or switches:
            settings |= {"selfplay.max_depth": 1, "selfplay.num_simulations": CHANCE_SIMULATIONS}
        broad = command.choose(settings, "each action averages over its chance outcomes")
    elif task.branching_factor > MOST_CANDIDATES:
        reason = f"a few of {task.branching_factor:.0f} legal moves would miss most wins"
        broad = command.choose({"search.max_num_considered_actions": MOST_CANDIDATES}, reason)
    if broad is not command and broad.trigger("breadth"):
        return command.coupled("breadth") or command
    return broad
