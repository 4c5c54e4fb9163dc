"""Loads trained agents from run directories, as evaluation opponents and for the Python API."""

import logging
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from torch import Tensor

from muzero.checkpoint import Checkpoint, CheckpointError, CheckpointManager
from muzero.config.dynamics import stop_copying, use_dynamics
from muzero.config.environments import GymConfig, OpenSpielConfig
from muzero.config.schema import Config
from muzero.config.store import load_config
from muzero.config.validate import check_for_playing
from muzero.envs.copy_failures import CopyGuard, fallback_warning
from muzero.envs.registry import make_game_frames
from muzero.envs.resizing import with_current_size
from muzero.evaluation.agent import WITHOUT_COPIES, Agent
from muzero.evaluation.choice import Frames
from muzero.evaluation.players import AgentPlayer, StatesTranslator
from muzero.report.dynamics import ModelMatch
from muzero.runtime.assembly.components import Builder
from muzero.runtime.assembly.devices import choose_device
from muzero.runtime.assembly.simulator import check_copies_briefly
from muzero.runtime.best_episode import best_episode
from muzero.runtime.fit import check_fit, fitted_weights
from muzero.runtime.stages import follow_stage
from muzero.storage.exported import exported_step
from muzero.storage.runs import check_checkpoint, run_folder

logger = logging.getLogger(__name__)

_PLAYER_BATCH_SIZE = 64
_MODEL_SETTINGS = ("dynamics", "backend", "device", "bfloat16", "cuda_graph", "num_threads")


def load_config_for_inference(run_dir: str | Path, overrides: Sequence[str] = ()) -> Config:
    """Loads a run's config to evaluate or play its agent on this machine.

    The GPU that the run was trained on is replaced by `auto` if this machine does not have it. A
    device named in `overrides` is kept. A table gets the number of rows that its environment has.

    Raises:
        ValueError: `load_config` rejects the saved config or the overrides.
    """
    config = _config_for_play(run_dir, overrides)
    device = config.runtime.device
    if device.startswith("cuda") and not any(o.startswith("runtime.device=") for o in overrides):
        try:
            choose_device(device)
        except ValueError:
            logger.info(
                "%s was trained with runtime.device=%s, which this machine does not have; using %s",
                run_dir,
                device,
                choose_device("auto"),
            )
            config.runtime.device = "auto"
    return config


def _config_for_play(run_dir: str | Path, overrides: Sequence[str]) -> Config:
    config = load_config(run_dir, overrides, plays=True)
    config.env = with_current_size(config.env)
    if config.evaluation.play_leaves is None and any(map(_sets_search, overrides)):
        config.evaluation.play_leaves = 0
    return config


def _sets_search(override: str) -> bool:
    """Returns whether an override is of a setting that the search for play would ignore."""
    name = override.partition("=")[0]
    is_of_search = name.startswith(
        ("search", "evaluation.num_simulations", "evaluation.stop_early")
    )
    return is_of_search and name.removeprefix("search.") not in _MODEL_SETTINGS


def follow_checkpoint(
    config: Config, checkpoint: Checkpoint, *, trains: bool = False, may_shrink: bool = True
) -> None:
    """Selects in place the sizes and the dynamics that the run had at this checkpoint.

    Unless it `trains`, an agent whose copies fail their check gets the learned model.

    Args:
        may_shrink: False keeps a larger network, into which all of the run's checkpoints fit.
    """
    follow_stage(config, checkpoint, may_shrink=may_shrink)
    search = config.search
    if not search.switches_dynamics:
        return
    use_dynamics(search, dynamics_of(checkpoint, trains=trains) or search.dynamics)
    if trains:
        return
    if search.dynamics == "rules":
        give_up_failing_copies(config)
    else:
        stop_copying(search)


def dynamics_of(checkpoint: Checkpoint, *, trains: bool = False) -> str | None:
    """Returns what a checkpoint's agent searches; None for an export, whose config says.

    Args:
        trains: Returns what self-play searched instead, which no `ModelMatch` changes.
    """
    if "config" not in checkpoint.parts:
        return None
    match = None if trains else ModelMatch.of(checkpoint.path.parents[1], checkpoint.step)
    return match.dynamics if match else str(checkpoint.json("config")["search"]["dynamics"])


def give_up_failing_copies(config: Config) -> None:
    """Selects the learned model in place if the run switches, and copies fail their check."""
    if config.search.switches_dynamics:
        with giving_up_copies(config):
            check_copies_briefly(config)


@contextmanager
def giving_up_copies(config: Config) -> Iterator[None]:
    """If a copy fails in a run that switches, leaves the block and selects the learned model."""
    guard = CopyGuard(tolerates=config.search.switches_dynamics)
    with guard.catching():
        yield
    if guard.failure:
        logger.warning("%s", fallback_warning(guard.failure, WITHOUT_COPIES))
        stop_copying(config.search)


def selects_best(run_dir: Path, checkpoint: str, step: int | None) -> bool:
    """Returns whether the arguments `checkpoint` and `step` select the run's best checkpoint."""
    check_checkpoint(checkpoint, step)
    if checkpoint == "auto" and step is None:
        return CheckpointManager(run_dir / "checkpoints", owner=False).prefers_best
    return checkpoint == "best"


def open_checkpoint(run_dir: Path, step: int | None = None, *, best: bool = False) -> Checkpoint:
    """Opens a run's checkpoint read-only: that of `step`, the best one, or the newest intact one.

    The newest of an exported agent is the one that was exported last.

    Raises:
        ValueError: There is no such checkpoint, or it is damaged or has an unknown format.
    """
    manager = CheckpointManager(run_dir / "checkpoints", owner=False)
    if best:
        step = manager.best_step
        if step is None:
            raise ValueError(
                f"{run_dir} has no checkpoint marked as the best: training marks one whenever an "
                "evaluation improves on all earlier ones; use the newest, or one of the steps "
                f"{manager.steps()}"
            )
    if step is None:
        step = exported_step(run_dir)
    if step is not None:
        if step not in manager.steps():
            raise ValueError(
                f"{run_dir} has no checkpoint of learner step {step}; it has "
                f"{manager.steps() or 'none'}"
            )
        try:
            return manager.load(step)
        except CheckpointError as error:
            raise ValueError(f"{error}; there are checkpoints of {manager.steps()}") from error
    try:
        checkpoint = manager.newest_valid()
    except CheckpointError as error:
        raise ValueError(str(error)) from error
    if checkpoint is None:
        damaged = manager.steps()
        reason = f"all of {damaged} are damaged" if damaged else "it has none yet"
        raise ValueError(f"{run_dir} has no checkpoint that can be used: {reason}")
    return checkpoint


def agent_checkpoint(run_dir: Path) -> Checkpoint:
    """Opens the checkpoint of a run's agent: the newest, unless the best one has outplayed it."""
    return open_checkpoint(run_dir, best=selects_best(run_dir, "auto", None))


def acting_weights(
    checkpoint: Checkpoint, builder: Builder | None = None
) -> tuple[dict[str, Tensor], int]:
    """Returns a checkpoint's acting weights (the EMA, if the run has one) and their version.

    Args:
        builder: If given, the weights are checked against its environment, and fitted to its
            network if the run has grown since.

    Raises:
        ValueError: The weights do not fit the environment.
    """
    if builder is None:
        return checkpoint.tensors("acting"), checkpoint.step
    check_fit(checkpoint, builder)
    return fitted_weights(checkpoint, builder), checkpoint.step


def load_agent(
    run_dir: str | Path,
    *,
    step: int | None = None,
    num_simulations: int | None = None,
    batch_size: int = 64,
    device: str = "auto",
    overrides: Sequence[str] = (),
    checkpoint: str = "auto",
) -> Agent:
    """Loads the agent of a run.

    `choose` takes one position as its environment returns it. `act` takes a batch of Gymnasium
    observations, OpenSpiel states, or preprocessed observations `[B, *O]`. Both return actions in
    the environment's own action space.

    Example:
        >>> agent = load_agent("runs/tictactoe/2026-01-31_12-00-00")
        >>> move = agent.choose(*agent.make_env().reset())
        >>> actions = agent.act([state])
        >>> actions = agent.act(observation, legal)  # [B, *O], [B, A] -> [B]

    Args:
        run_dir: A run directory, `latest`, or a built-in agent such as `builtin:connect_four`.
        step: Learner step of the checkpoint; None uses `checkpoint`.
        num_simulations: Simulations per move; None uses the run's evaluation setting, and 0 acts
            without search. Any number selects the tree search instead of a graph search.
        batch_size: Number of positions searched at once; larger batches are split.
        device: `auto`, `cpu` or a CUDA device.
        overrides: Changes to the saved settings, such as `env.kwargs.levels=test.txt`. The spaces
            must stay the same, except that an agent of a table plays with any number of rows.
        checkpoint: `newest`, `best` (by the evaluations during training), or `auto`: the newest,
            unless the best outplayed it at the end of training.
    """
    folder = run_folder(run_dir)
    config = _config_for_play(folder, overrides)
    if overrides:
        check_for_playing(config)
    config.runtime.device = device
    is_best = selects_best(folder, checkpoint, step)
    saved = open_checkpoint(folder, step, best=is_best)
    follow_checkpoint(config, saved)
    builder = Builder.of(config)
    agent = make_agent(builder, *acting_weights(saved, builder), batch_size, num_simulations)
    if config.network.is_scalar:
        agent.best_episode = best_episode(open_checkpoint(folder) if is_best else saved)
    return agent


def make_agent(
    builder: Builder,
    weights: Mapping[str, Tensor],
    version: int,
    batch_size: int,
    num_simulations: int | None,
) -> Agent:
    """Returns an agent with these weights that takes its environment's own observations."""
    agent = builder.agent(batch_size, num_simulations)
    agent.model.load(weights, version)
    agent.env_config = builder.config.env
    builder.algorithm.make("translator", builder, agent)
    return agent


def add_translator(builder: Builder, agent: Agent) -> None:
    """Lets an agent that searches take its environment's own observations."""
    config = builder.config
    if config.env.tracker:
        from muzero.evaluation.tracking_translator import TrackingTranslator  # needs Gymnasium

        agent.translator = tracking = TrackingTranslator(config.env, builder.spec)
        agent.histories = tracking.histories
    elif isinstance(config.env, GymConfig):
        from muzero.evaluation.gym_translator import GymTranslator  # other games need no Gymnasium

        agent.translator = translator = GymTranslator(config.env)
        agent.read_masks, agent.read_states = translator.masks, translator.states
        agent.histories = translator.histories if config.env.previous_action else None
    elif isinstance(config.env, OpenSpielConfig):
        agent.translator = StatesTranslator(agent, config.env)
        return  # a state contains its history
    else:
        from muzero.evaluation.gym_translator import AtariTranslator

        agent.translator = AtariTranslator(builder.spec)
    agent.frames = Frames(builder.spec.num_stacked_frames)


def agent_player(builder: Builder, agent: Agent) -> AgentPlayer:
    """Wraps an agent as a player of its game. Raises ValueError if it has no such game."""
    if reason := builder.algorithm.why_not("search"):
        raise ValueError(
            f"this kind of match needs a search, but {reason}; "
            "compare two runs with muzero-evaluate run=RUN opponent=OTHER_RUN"
        )
    return AgentPlayer(agent, make_game_frames(builder.config.env))


def load_player(run_dir: Path) -> AgentPlayer:
    """Loads a run's agent as a player of its game."""
    config = load_config_for_inference(run_dir)
    saved = agent_checkpoint(run_dir)
    follow_checkpoint(config, saved)
    builder = Builder.of(config)
    agent = builder.agent(_PLAYER_BATCH_SIZE)
    player = agent_player(builder, agent)
    agent.model.load(*acting_weights(saved, builder))
    return player
