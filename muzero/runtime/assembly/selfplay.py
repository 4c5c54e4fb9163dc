"""Builds the explorers, the checks and the recorder of self-play from a run's config."""

from muzero.config.schema import Config
from muzero.envs.actions import ActionSpec
from muzero.envs.base import BatchedEnv
from muzero.envs.interface import NO_CHANCE, saved_interface
from muzero.envs.task.conversion import ConversionCheck
from muzero.inference.entity_models import LearnedModel
from muzero.inference.local import LocalModel
from muzero.inference.pair import ModelPair
from muzero.inference.rules import NetworkRulesModel, SearchModel
from muzero.planning.model import PackedModel
from muzero.replay.recorder import Recorder
from muzero.replay.segments import head_length, tail_length
from muzero.runtime.assembly.lookahead import deepens_in_model
from muzero.runtime.assembly.simulator import rules_of
from muzero.runtime.assembly.wins import has_chance
from muzero.selfplay.epsilon_ladder import EpsilonLadder
from muzero.selfplay.exploration import Explorer
from muzero.selfplay.guesses import GuessChecks
from muzero.selfplay.held_actions import HeldActions
from muzero.selfplay.model_check import ModelCheck
from muzero.selfplay.openings import Openings
from muzero.selfplay.planned import PlannedMoves


def make_explorers(
    config: Config, env: BatchedEnv, model: SearchModel | ModelPair
) -> list[Explorer]:
    """Returns the explorers that the config enables. A later one overrules an earlier one."""
    selfplay, num_games = config.selfplay, env.batch_size
    # Even without openings, this checks that a resumed run is not in the middle of one.
    explorers: list[Explorer] = [Openings(num_games, selfplay)]
    if selfplay.graph_simulations and isinstance(model, LearnedModel):
        plans = PlannedMoves(
            PackedModel(model, config.search.idle_reward, config.graph),
            num_games,
            selfplay.graph_simulations,
            env.spec.max_episode_steps,
            selfplay.familiar_count,
            needs_targets=not config.reanalyze.imagines,
            assumes_no_chance="selfplay" in saved_interface(config.env).get(NO_CHANCE, ()),
        )
        explorers.append(plans)
    if selfplay.epsilon:
        explorers.append(EpsilonLadder(num_games, selfplay.epsilon, env.spec.actions))
    if selfplay.held_action_rate:
        explorers.append(HeldActions(num_games, selfplay.held_action_rate, env.spec))
    return explorers


def make_checks(config: Config, num_games: int, conversion: ConversionCheck | None) -> GuessChecks:
    """Returns the tests of the guesses that the run still relies on."""
    return GuessChecks(
        num_games,
        assumes_no_chance=saved_interface(config.env).get(NO_CHANCE) is not None,
        idle_reward=config.search.idle_reward if config.search.revisit_cost else None,
        check_observation=conversion,
    )


def make_model_check(
    config: Config, env: BatchedEnv, model: SearchModel | ModelPair
) -> ModelCheck | None:
    """Returns the check of the learned model, unless it is off or a server has the network."""
    network = model.network if isinstance(model, NetworkRulesModel) else model
    network = network.halves[0] if isinstance(network, ModelPair) else network
    if not (config.selfplay.model_check_fraction and isinstance(network, LocalModel)):
        return None
    has_copies = config.search.switches_dynamics or config.search.dynamics == "rules"
    return ModelCheck(
        env,
        network.with_trees(network.batch_size, 2),
        rules_of(config) if has_copies else None,
        has_chance=has_chance(config),
        fraction=config.selfplay.model_check_fraction,
        needs_legal=deepens_in_model(config, env.spec),
        has_passed=config.search.switches_dynamics and config.search.dynamics == "learned",
    )


def make_recorder(config: Config, env: BatchedEnv, actions: ActionSpec) -> Recorder:
    """Returns an empty recorder for the games of `env`, whose searches yield `actions`."""
    spec = env.spec
    return Recorder(
        batch_size=env.batch_size,
        frame_shape=spec.frame_shape,
        frame_dtype=spec.frame_dtype,
        num_actions=spec.num_actions,
        actions=actions,
        info_size=spec.info_size,
        segment_length=config.selfplay.segment_length,
        head=head_length(spec.num_stacked_frames),
        tail=tail_length(config.learner.num_unroll_steps, config.targets.td_steps),
        max_skipped=Openings.most_moves(config.selfplay),
        max_policy_actions=config.replay.max_policy_actions,
    )
