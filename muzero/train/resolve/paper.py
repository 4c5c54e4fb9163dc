"""Fits a published algorithm (`paper=...`) to a task, the hardware and the budget.

The file in `conf/paper/` defines the algorithm. Of its settings, only widths are replaced here.
"""

from muzero.config.algorithms import algorithm_of
from muzero.config.networks import SIZES
from muzero.config.presets import block
from muzero.config.schema import Config
from muzero.envs.base import EnvSpec
from muzero.envs.registry import describe_env, has_two_players, make_spec
from muzero.envs.task.description import TaskDescription
from muzero.layouts.base import Effort
from muzero.network.encoders.choice import suited_encoder
from muzero.replay.storage import bytes_per_row
from muzero.runtime.hardware import hardware_of, num_workers
from muzero.train.resolve.budget import schedule
from muzero.train.resolve.command import Command, Settings, unset
from muzero.train.resolve.game_units import fit_observation_scale
from muzero.train.resolve.games import fit_channels, fit_evaluation

LARGE_MINUTES = 2_400
"""From this many minutes of its learner and workers together, a run gets the sizes for a GPU."""
LONGEST_GAME = 512
"""The value target looks at most this far ahead. AlphaZero ended games of chess there."""
NOISE_MOVES = 10.0
"""AlphaZero's Dirichlet concentrations are about this, divided by the number of legal moves."""
FINAL_PHASE = 0.2
"""EfficientZero learns for this fraction longer after its last environment step."""
WORKER_BYTES = 1_000_000_000
"""The memory for one worker's games, and also for its part of the replay buffer."""


def fit(command: Command) -> Command:
    """Adds the network, the returns and the sizes.

    Raises:
        ValueError: The algorithm does not suit the task, or the command selects another model.
    """
    plain = {"env.action_repeat": 1, "env.stochastic": False}
    command = command.choose(unset(command.config, plain), "the papers model single, certain steps")
    if has_two_players(command.config.env):
        command = fit_channels(command)
    env = describe_env(command.config.env)
    spec = make_spec(env)
    # Random play takes long on Atari, and is needed only for games.
    is_game = spec.num_players == 2 or env.kind == "open_spiel"
    task = command.describe("any") if is_game else TaskDescription()
    if reason := _why_unsuitable(command, spec, task):
        raise ValueError(f"paper={command.given['paper']} cannot train {spec.name}: {reason}")

    command = fit_observation_scale(_fit_sizes(command, spec))
    if spec.num_players == 2:
        command = _fit_game(command, spec, task)
    else:
        command = command.choose(block("papers/one_player"), "the papers train so on Atari")
    if command.given["paper"] == "muzero_reanalyze":
        name = "game" if spec.num_players == 2 else "one_player"
        command = command.choose(block(f"papers/reanalyze_{name}"), "they suit its reanalyze")
    return _fit_schedule(_fit_memory(command, spec))


def _is_screen(spec: EnvSpec) -> bool:
    shape = spec.observation_shape
    return spec.num_players == 1 and suited_encoder(shape, spec.num_stacked_frames) == "conv"


def _why_unsuitable(command: Command, spec: EnvSpec, task: TaskDescription) -> str | None:
    config = command.config
    if (other := algorithm_of(config).name) != "latent":
        return f"the command selects the network of algorithm={other}; leave one of them out"
    if spec.actions.is_row:
        return "it needs discrete actions; algorithm=latent samples others, as in Sampled MuZero"
    if task.has_chance and "network.transition" not in command.given:
        return "it assumes a game without chance; algorithm=latent also models chance"
    if command.given["paper"] == "efficientzero" and not _is_screen(spec):
        return "it is made for one player who sees a screen; use paper=muzero_reanalyze"
    if config.search.dynamics == "rules" and config.env.kind == "atari":
        return (
            "it searches the rules of a game, which the emulator does not offer; use paper=muzero"
        )
    return None


def _fit_sizes(command: Command, spec: EnvSpec) -> Command:
    config = command.config
    minutes = (config.runtime.minutes or 0.0) * (num_workers(config) + 1)
    is_large = hardware_of(config).gpus > 0 or minutes >= LARGE_MINUTES
    size = "large" if is_large else "small"
    names = ["small", size]
    network = "mlp_residual"
    if command.given["paper"] == "efficientzero":
        network = "efficientzero_100k"
        names += [f"screen_{size}", f"efficientzero_{size}"]
    elif _is_screen(spec):
        network = "resnet_atari"
        names.append(f"screen_{size}")
    elif len(spec.observation_shape) == 3:
        network = "resnet" if is_large else "resnet_small"

    settings = block(*(f"papers/{name}" for name in names))
    layers = _taken(settings, "network.")
    if "network.size" in command.given:
        _taken(layers, *(f"network.{name}" for name in SIZES["small"]["resnet"]))
    if config.env.kind != "atari":
        _taken(settings, "env.")

    reason = f"the hardware and the budget suit the {size} sizes"
    if "network" not in command.given:
        command = command.insist({"network": network} | layers, reason)
    return command.choose(settings, reason)


def _taken(settings: Settings, *prefixes: str) -> Settings:
    """Removes the settings whose names have one of the prefixes, and returns them."""
    return {name: settings.pop(name) for name in list(settings) if name.startswith(prefixes)}


def _fit_game(command: Command, spec: EnvSpec, task: TaskDescription) -> Command:
    """Adds the outcome as the value target, and what depends on the game's length and width."""
    config = command.config
    length = min(spec.max_episode_steps or LONGEST_GAME, LONGEST_GAME)
    settings = block("papers/game") | {
        "targets.td_steps": length,
        "selfplay.segment_length": length + config.learner.num_unroll_steps,
        "search.root_dirichlet_alpha": round(min(NOISE_MOVES / task.branching_factor, 1.0), 3),
    }
    if command.may_stack_frames and task.num_frames > config.env.num_stacked_frames:
        settings["env.num_stacked_frames"] = task.num_frames
    command = command.choose(settings, "the papers train so on board games")
    return fit_evaluation(command, spec)


def _fit_memory(command: Command, spec: EnvSpec) -> Command:
    """Gives each worker a part of the buffer, and fewer games if their positions are large."""
    config = command.config
    if config.env.kind == "atari":  # the blocks allow for its frames
        return command
    rows = WORKER_BYTES // bytes_per_row(spec, config.replay.max_policy_actions)
    per_game = config.selfplay.segment_length + config.segment_tail
    settings = {
        "selfplay.num_games": max(min(config.selfplay.num_games, rows // per_game), 1),
        "replay.capacity": num_workers(config) * min(config.replay.capacity, rows),
    }
    return command.choose(settings, f"a worker has memory for {rows:,} positions")


def _fit_schedule(command: Command) -> Command:
    """Spreads the learner's steps over a budget, and the temperatures and decay over those."""
    config = command.config
    if (budget := config.replay.max_env_steps) is not None:
        ratio = config.replay.samples_per_insert
        effort = Effort(ratio, ratio, final_phase=FINAL_PHASE)
        settings = schedule(config, budget, command.stated, effort)
        config = (command := command.choose(settings, f"the budget is {budget:,} steps")).config
    return command.choose(_milestones(config), f"the run has {config.learner.num_steps:,} steps")


def _milestones(config: Config) -> Settings:
    """Returns the learner steps at which the temperature and the learning rate change."""
    steps = config.learner.num_steps
    # Each temperature lasts for half of the steps that remain.
    stages = range(1, len(config.selfplay.temperatures))
    settings: Settings = {
        "selfplay.temperature_steps": [max(steps - (steps >> n), n) for n in stages],
        "learner.warmup_steps": min(config.learner.warmup_steps, steps // 2),
    }
    if config.learner.schedule == "step":
        settings["learner.decay_steps"] = max(round(steps / (1 + FINAL_PHASE)), 1)
    return settings
