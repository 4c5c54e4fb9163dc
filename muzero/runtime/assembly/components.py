"""Builds the components of a run from its config. Only this module reads all sections."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, cast

import numpy as np
import torch

from mcts import Model, Search, SearchSettings
from mcts.pipeline import SearchPair, split_rows
from muzero.config.algorithms import Algorithm, algorithm_of
from muzero.config.discount import fit_discount
from muzero.config.dynamics import use_dynamics
from muzero.config.schema import Config
from muzero.envs.base import OWNERSHIP, EnvSpec
from muzero.envs.copy_failures import CopyGuard
from muzero.envs.interface import training_minutes
from muzero.envs.registry import make_env, make_spec
from muzero.envs.states import SpotCheckedEnv
from muzero.envs.task.conversion import ConversionCheck
from muzero.evaluation.acting import Actor
from muzero.evaluation.agent import Agent
from muzero.inference.chance_rules import ChanceRulesModel
from muzero.inference.deepening import CALL_SIZE
from muzero.inference.entity_models import EntityModel, LearnedModel
from muzero.inference.entity_rules import EntityRulesModel
from muzero.inference.local import LocalModel, choose_search_device
from muzero.inference.pair import ModelPair
from muzero.inference.precision import choose_bfloat16
from muzero.inference.rules import NetworkRulesModel, RulesModel, SearchModel
from muzero.inference.slots import EveryAction, Slots
from muzero.inference.stochastic import StochasticLocalModel
from muzero.layouts.base import Layout
from muzero.learner.context import NEXT_OBSERVATION
from muzero.learner.importance import ImportanceSchedule
from muzero.learner.learner import Learner
from muzero.learner.losses.ownership import OwnershipLoss
from muzero.learner.losses.registry import requirements
from muzero.network.base import MuZeroNetwork, NetworkSpec
from muzero.network.chance import StochasticNetwork
from muzero.network.changes.scalar import ScalarNetwork
from muzero.network.custom import with_user_layout
from muzero.network.factory import make_network
from muzero.network.models import num_chance_codes
from muzero.planning.model import PackedModel, idle_value
from muzero.replay.augment import SymmetryAugmenter
from muzero.replay.buffer import ReplayBuffer
from muzero.runtime.assembly.devices import choose_device
from muzero.runtime.assembly.initial_weights import load_initial_weights
from muzero.runtime.assembly.league import join_league
from muzero.runtime.assembly.lookahead import make_deepening, selfplay_lookahead
from muzero.runtime.assembly.networks import network_spec
from muzero.runtime.assembly.plans import PLANNING_ROWS, agent_planner, agent_plans
from muzero.runtime.assembly.play import deepens_until_due, play_leaves, play_search
from muzero.runtime.assembly.replays import make_replay
from muzero.runtime.assembly.samples import num_samples, slots_maker, with_known_depth, with_samples
from muzero.runtime.assembly.searches import search_settings
from muzero.runtime.assembly.seeds import Role, role_number, role_seed
from muzero.runtime.assembly.selfplay import (
    make_checks,
    make_explorers,
    make_model_check,
    make_recorder,
)
from muzero.runtime.assembly.simulator import check_simulator, rules_of
from muzero.runtime.assembly.wins import with_wins
from muzero.selfplay import SelfPlay
from muzero.selfplay.interface import Games
from muzero.selfplay.league_play import LeaguePlay
from muzero.selfplay.searching import MoveSearcher
from reanalyze import Refresher
from reanalyze.graphs import GraphRefresher
from reanalyze.single_player import PoolRefresher

if TYPE_CHECKING:
    from muzero.envs.gym.rules import GymRules

CPU_LATENT_BYTES = 8_000_000
"""With larger states, the calls of imagination cost little compared with their work."""


@dataclass(frozen=True, slots=True)
class Builder:
    """Creates the components of one run.

    Example:
        >>> builder = Builder.of(config)
        >>> learner, replay = builder.learner(), builder.replay()
    """

    config: Config
    spec: EnvSpec
    network_spec: NetworkSpec
    device: torch.device
    num_rules_outcomes: int = 0
    """Outcomes of each chance node in a search with the rules; 0 if it has no chance nodes."""

    @classmethod
    def of(cls, config: Config) -> "Builder":
        """Returns a builder for `config`, after inspecting the environment once.

        Raises:
            ValueError: The environment cannot be created, or does not fit the network or search.
        """
        spec = with_samples(with_user_layout(make_spec(config.env), config.network), config.search)
        config = fit_discount(config, spec.max_episode_steps)
        has_copies = config.search.dynamics == "rules" or config.search.switches_dynamics
        num_outcomes = check_simulator(config, spec) if has_copies else 0
        device = config.runtime.device
        if getattr(config.runtime, "address", None) and not torch.cuda.is_available():
            device = "cpu"  # of this node; `Placement` finds the learner one with a GPU
        return cls(config, spec, network_spec(config, spec), choose_device(device), num_outcomes)

    @property
    def algorithm(self) -> Algorithm:
        """The run's row of the table of algorithms."""
        return algorithm_of(self.config)

    @property
    def num_chance_outcomes(self) -> int:
        """Outcomes of each chance node of the search; 0 if it has no chance nodes."""
        if self.config.search.dynamics == "rules":
            return self.num_rules_outcomes
        return num_chance_codes(self.config.network, self.network_spec)

    def network(self) -> MuZeroNetwork:
        """Returns the initial network: that of this run's seed, or of `init_from`."""
        seed = role_number(self.config, Role.NETWORK)
        network = make_network(self.config.network, self.network_spec, seed)
        if board := dict(self.spec.info_shapes).get(OWNERSHIP):
            weight = self.config.learner.ownership_loss_weight
            network.auxiliary_losses["ownership"] = OwnershipLoss(
                network.feature_shape, board, weight
            )
        roles = (self.config.selfplay, self.config.reanalyze)
        if isinstance(network, ScalarNetwork) and any(x.graph_simulations for x in roles):
            # With a cost per move, a value of 0 would draw the searches into every dead end.
            network.start_values_at(
                idle_value(self.config.search.idle_reward, self.config.targets.gamma)
            )
        load_initial_weights(network, self.config.init_from)
        return network

    def learner(self) -> Learner:
        """Returns the learner, with an untrained network."""
        config, bfloat16 = self.config.learner, self.config.learner.bfloat16
        if bfloat16 is None:
            # On the CPU, MLPs use a fused backward pass that is faster in float32.
            pays = self.device.type != "cpu" or self.config.network.kind == "resnet"
            bfloat16 = pays and choose_bfloat16(None, self.device, learns=True)
        replay, importance = self.config.replay, None
        if replay.prioritized and replay.final_importance_exponent is not None:
            start, final = replay.importance_exponent, replay.final_importance_exponent
            importance = ImportanceSchedule(start, final)
        return Learner(
            self.network(),
            replace(config, bfloat16=bfloat16),
            device=self.device,
            uses_target_network=self.config.targets.bootstrap == "target_network"
            or self.config.reanalyze.searches_samples,
            averages_target=self.config.reanalyze.searches_samples,
            minutes=training_minutes(self.config),
            importance=importance,
            discount=self.config.targets.gamma,
        )

    def needs_next_observation(self) -> bool:
        """Returns whether the learner's objective or losses require next observations."""
        return NEXT_OBSERVATION in requirements(self.network(), self.config.learner)

    def replay(self) -> ReplayBuffer:
        """Returns an empty replay buffer."""
        return make_replay(
            self.config,
            self.spec,
            with_next_observation=self.needs_next_observation(),
            insert_quantum=self.config.selfplay.num_games,
            seed=role_seed(self.config, Role.REPLAY),
        )

    def augmenter(self, *branch: int) -> SymmetryAugmenter | None:
        """Returns the symmetry augmenter; None if it is off or the game has no symmetries.

        Args:
            branch: Branch of the role's seed; by default the run's own.
        """
        if not self.config.replay.use_symmetries or self.spec.symmetries is None:
            return None
        seed = role_seed(self.config, Role.AUGMENTATION, *branch)
        return SymmetryAugmenter(self.spec.symmetries, np.random.default_rng(seed))

    def selfplay(
        self,
        *,
        num_games: int | None = None,
        model: SearchModel | None = None,
        seed: np.random.SeedSequence | None = None,
    ) -> Games:
        """Returns self-play with the untrained network.

        Args:
            num_games: None uses `selfplay.num_games`.
            model: A model to search with instead; it must support `num_games` games.
            seed: None uses the run's seed.
        """
        num_games = num_games or self.config.selfplay.num_games
        seed = seed or role_seed(self.config, Role.SELFPLAY)
        made: Games = self.algorithm.make("selfplay", self, num_games, seed, model)
        return made

    def searching_selfplay(
        self, num_games: int, seed: np.random.SeedSequence, model: SearchModel | None
    ) -> SelfPlay:
        """Builds the self-play of an algorithm that searches."""
        config = self.config
        settings = self._search_settings(
            config.selfplay.num_simulations, forced_playouts=config.search.forced_playouts
        )
        settings = replace(settings, max_depth=config.selfplay.max_depth or settings.max_depth)
        # A single player who always took the best result known so far would find no better one.
        if self.spec.num_players == 2:
            settings = with_wins(settings, config, self.spec)
        searcher = self._move_searcher(num_games, settings, model)
        opponents = join_league(
            config, num_games, partial(self._plain_searcher, num_games, settings), seed
        )

        env = make_env(config.env, num_games)
        copy_guard = CopyGuard(tolerates=config.search.switches_dynamics)
        if isinstance(searcher.model, RulesModel) and isinstance(env, SpotCheckedEnv):
            env.spot_check(searcher.model.rules, copy_guard)
        actions = env.spec.actions
        if actions.is_row:
            actions = actions.sampled(num_samples(self.spec, trains=True))

        conversion = self._conversion_check(stops=not config.selfplay.allow_misreading)
        make = SelfPlay if opponents is None else partial(LeaguePlay, opponents)
        return make(
            env,
            searcher,
            config.selfplay,
            make_explorers=partial(make_explorers, config, env, searcher.model),
            make_recorder=partial(make_recorder, config, env, actions),
            checks=make_checks(config, num_games, conversion),
            model_check=make_model_check(config, env, searcher.model),
            copy_guard=copy_guard,
            keeps_best_episode=config.network.is_scalar,
            seed=seed,
        )

    def _move_searcher(
        self, num_games: int, settings: SearchSettings, model: SearchModel | None
    ) -> MoveSearcher:
        """Returns the searcher for the learner's own moves."""
        config = self.config
        searched: SearchModel | ModelPair
        if model is None:
            searched, tree = self.searcher(num_games, settings)
        else:
            searched, tree = model, self.search(num_games, settings, trains=True)
        may_skip_model = config.reanalyze.imagines and not config.network.num_latent_steps
        return MoveSearcher(
            searched,
            selfplay_lookahead(config, self.spec, searched, settings) or tree,
            settings,
            config.selfplay,
            root_value=config.search.root_value,
            make_slots=self.slots(num_games, settings, trains=True),
            revisit_cost=config.search.revisit_cost or 0.0,
            idle_reward=config.search.idle_reward,
            min_trust=config.reanalyze.min_trust if may_skip_model else None,
        )

    def _conversion_check(self, *, stops: bool = False) -> ConversionCheck | None:
        """Returns the check of the description that the network reads observations through."""
        if not self.config.network.reads_layout:
            return None
        return ConversionCheck(
            self.spec, has_learned_model=self.config.search.dynamics == "learned", stops=stops
        )

    def _plain_searcher(self, num_games: int, settings: SearchSettings) -> MoveSearcher:
        """Returns a searcher for the moves of a league opponent."""
        model = self.model(num_games, settings.num_simulations, settings.max_depth)
        lookahead = selfplay_lookahead(self.config, self.spec, model, settings)
        return MoveSearcher(
            model,
            lookahead or self.search(num_games, settings, trains=True),
            settings,
            self.config.selfplay,
            root_value=self.config.search.root_value,
            make_slots=self.slots(num_games, settings, trains=True),
        )

    def searcher(
        self, num_games: int, settings: SearchSettings
    ) -> tuple[SearchModel | ModelPair, Search | SearchPair]:
        """Returns the model and search for self-play, or pairs of them if it is pipelined."""
        if not self.config.search.pipelined:
            rows = num_games
            if self.config.network.num_latent_steps:
                rows = max(rows, self._batched_roots)
            return (
                self.model(rows, settings.num_simulations, settings.max_depth),
                self.search(num_games, settings, trains=True),
            )
        first = split_rows(num_games)
        halves = (
            self.network_model(number, settings.num_simulations + 1)
            for number in (first, num_games - first)
        )
        search = SearchPair(
            settings,
            batch_size=num_games,
            num_actions=self.spec.num_actions,
            num_threads=self.config.search.num_threads,
        )
        return ModelPair(*halves), search

    def refresher(self, model: SearchModel | None = None) -> Refresher | PoolRefresher | None:
        """Returns the reanalyze searcher with the untrained network; None if reanalyze is off.

        Args:
            model: A model to search with instead; it must support `reanalyze.batch_size` roots.
        """
        config = self.config.reanalyze
        if config.fresh_fraction <= 0.0:
            return None
        settings = with_known_depth(self._search_settings(config.num_simulations), self.spec)
        if config.imagines:
            return self._pool_refresher(settings, model)
        model = model or self.model(config.batch_size, settings.num_simulations)
        if isinstance(model, RulesModel):
            raise ValueError(
                f"reanalyze.fresh_fraction={config.fresh_fraction:g} is not supported with "
                "search.dynamics=rules: replay holds observations, not simulator states. Set "
                "reanalyze=off or search.dynamics=learned"
            )
        return Refresher(
            model,
            self.search(config.batch_size, settings, trains=True),
            root_value=self.config.search.root_value,
            make_slots=self.slots(config.batch_size, settings, trains=True),
            with_qvalues=self.config.targets.correction == "retrace",
            prior_weight=config.prior_weight,
            root_noise=config.root_noise,
        )

    def _pool_refresher(self, settings: SearchSettings, model: SearchModel | None) -> PoolRefresher:
        config = self.config.reanalyze
        has_learned_states = self.config.network.num_latent_steps > 0
        size = config.batch_size if has_learned_states else -(-config.batch_size // config.horizon)
        is_broad = settings.num_simulations <= self.spec.num_actions
        if config.max_depth == 1 or (config.max_depth is None and is_broad):
            settings = replace(
                settings, max_depth=1, max_num_considered_actions=settings.num_simulations
            )
        elif config.max_depth is not None:
            settings = replace(settings, max_depth=config.max_depth)
        rows = self._imagined_rows(size, settings.num_simulations + 1)
        model = model or self.model(rows, settings.num_simulations)
        assert isinstance(model, EntityModel)
        search = self.search(size, settings)
        targets = self.config.targets
        if config.graph_simulations and isinstance(model, LearnedModel):
            packed = PackedModel(model, self.config.search.idle_reward, self.config.graph)
            return GraphRefresher(packed, search, config, targets)
        return PoolRefresher(model, search, config, targets, has_learned_states=has_learned_states)

    @property
    def _batched_roots(self) -> int:
        layout = self.spec.state_layout
        return layout.batched_roots if layout else 0

    def _imagined_rows(self, num_episodes: int, num_nodes: int) -> int:
        """Returns the model's batch size. A `RootBatch` saves calls if it exceeds the episodes."""
        if self.config.search.dynamics == "rules":
            return num_episodes
        most = self.config.reanalyze.batch_size
        fitting = CPU_LATENT_BYTES // (4 * num_nodes * Layout.of(self.spec).size)
        return min(max(fitting, num_episodes), most) if self.device.type == "cpu" else most

    def agent(self, batch_size: int, num_simulations: int | None = None) -> Agent:
        """Returns an agent for evaluation and play. Load its weights with `agent.model.load`.

        Args:
            num_simulations: None uses `evaluation.num_simulations`, or else the search's. 0 plays
                the network's policy without a search. Any number replaces a graph search.
        """
        if num_simulations:
            self.algorithm.require("search", f"A search with {num_simulations} simulations")
        agent: Agent = self.algorithm.make("agent", self, batch_size, num_simulations)
        return agent

    def searching_agent(self, batch_size: int, num_simulations: int | None) -> Agent:
        """Builds the agent of an algorithm that searches."""
        plans = num_simulations is None and agent_plans(self.config)
        # A time replaces the caller's number of simulations only if the config asks for that.
        is_timed = num_simulations is None or bool(self.config.evaluation.play_leaves)
        if num_simulations is None:
            num_simulations = self.config.evaluation.num_simulations
        settings = None
        if num_simulations != 0:
            settings = self._search_settings(
                num_simulations, stop_early=self.config.evaluation.stop_early
            )
        rows = max(batch_size, self._batched_roots)
        rows = max(rows, PLANNING_ROWS) if plans else rows
        leaves = self.play_leaves if is_timed and settings is not None else 0
        rows = max(rows, leaves)
        model = self.model(rows, 0 if settings is None else settings.num_simulations)
        noise = self.config.evaluation.noise_for(self.spec.num_players)
        agent = self._agent(model, settings, batch_size, noise)
        if leaves:
            agent.actor.play_search = play_search(self.config, self.spec, model, leaves)
        agent.actor.deepens_until_due = is_timed and self._deepens_until_due
        if self.config.search.switches_dynamics and isinstance(model, NetworkRulesModel):
            learned = replace(self, config=replace(self.config, search=replace(self.config.search)))
            use_dynamics(learned.config.search, "learned")
            network = model.network.with_trees(rows, model.num_nodes)
            settings = learned._search_settings(model.num_nodes - 1)
            agent.stateless_actor = learned._agent(network, settings, batch_size, noise).actor
            agent.stateless_actor.effort = agent.effort
            agent.copy_guard.tolerates = True
        if plans and settings is not None:
            agent.actor.planner = agent_planner(self.config, self.spec, cast("LocalModel", model))
        return agent

    @property
    def play_leaves(self) -> int:
        """The leaves per network call of the search for play, or 0 if the run does not use it."""
        return play_leaves(self.config, self.spec, self.num_chance_outcomes)

    @property
    def _deepens_until_due(self) -> bool:
        return deepens_until_due(self.config, self.spec, self.num_chance_outcomes)

    @property
    def is_anytime(self) -> bool:
        """Whether the search of a move with a time continues until that time is over."""
        return self.play_leaves > 0 or self._deepens_until_due

    def playing_actor(self, noise: float = 0.0) -> Actor:
        """Returns an actor for moves with a time. Load its weights with `actor.model.load`."""
        leaves = self.play_leaves
        model = self.model(leaves or CALL_SIZE, 1)
        actor = self.analysing_actor(model, 1, noise)
        if leaves:
            actor.play_search = play_search(self.config, self.spec, model, leaves)
        actor.deepens_until_due = not leaves
        return actor

    def analysing_actor(
        self, model: SearchModel, num_simulations: int, noise: float = 0.0
    ) -> Actor:
        """Returns an actor for one position, whose search does not stop early."""
        return self._agent(model, self._search_settings(num_simulations), 1, noise).actor

    def _agent(
        self, model: SearchModel, settings: SearchSettings | None, batch_size: int, noise: float
    ) -> Agent:
        agent = Agent(
            model,
            settings and with_wins(settings, self.config, self.spec),
            num_actions=self.spec.num_actions,
            batch_size=batch_size,
            num_threads=self.config.search.num_threads,
            actions=self.spec.actions,
            make_slots=EveryAction if settings is None else self.slots(batch_size, settings),
            noise=noise,
            revisit_cost=self.config.search.revisit_cost or 0.0,
            idle_reward=self.config.search.idle_reward,
            check_observation=self._conversion_check(),
        )
        agent.actor.deepening = make_deepening(self.config, self.spec, model, agent.settings)
        return agent

    def model(
        self, batch_size: int, num_simulations: int, max_depth: int | None = None
    ) -> SearchModel:
        """Returns the search's model for `batch_size` trees that are at most `max_depth` deep."""
        plays_rules = self.config.search.dynamics == "rules" and num_simulations > 0
        network = self.network_model(batch_size, 1 if plays_rules else num_simulations + 1)
        if not plays_rules:
            return network
        num_nodes, samples = num_simulations + 1, self.config.search.num_chance_samples
        rules = rules_of(self.config)
        if self.config.network.is_scalar:
            return EntityRulesModel(cast("GymRules", rules), network, num_nodes=num_nodes)
        if self.num_rules_outcomes == 0:
            return NetworkRulesModel(rules, network, num_nodes=num_nodes)
        return ChanceRulesModel(
            rules, network, num_nodes=num_nodes, num_samples=samples, max_depth=max_depth
        )

    def search_device(self, network: MuZeroNetwork) -> torch.device:
        """Returns the device on which searches run `network`."""
        search = self.config.search
        return choose_search_device(search.device, self.device, network, search.backend)

    def network_model(self, batch_size: int, num_nodes: int) -> LocalModel:
        """Returns a model that uses the learned dynamics."""
        search, network = self.config.search, self.network()
        device = self.search_device(network)
        options: dict[str, Any] = {
            "batch_size": batch_size,
            "num_nodes": num_nodes,
            "discount": self.config.targets.gamma,
            "device": device,
            "bfloat16": choose_bfloat16(search.bfloat16, device),
            "backend": search.backend,
            "cuda_graph": search.cuda_graph,
            "num_threads": search.num_threads,
        }
        if isinstance(network, StochasticNetwork):
            return StochasticLocalModel(network, **options)
        return LocalModel(network, **options)

    def _search_settings(self, num_simulations: int | None, **options: Any) -> SearchSettings:
        """Returns the `search_settings` for this run's search and network."""
        codes = self.num_chance_outcomes
        return search_settings(
            self.config.search, num_simulations, num_chance_codes=codes, **options
        )

    def search(self, batch_size: int, settings: SearchSettings, *, trains: bool = False) -> Search:
        """Returns a search for `batch_size` trees. `trains` is passed to `num_samples`."""
        return Search(
            settings,
            batch_size=batch_size,
            num_actions=num_samples(self.spec, trains=trains) or self.spec.num_actions,
            num_threads=self.config.search.num_threads,
        )

    def slots(
        self, batch_size: int, settings: SearchSettings, *, trains: bool = False
    ) -> Callable[[Model], Slots]:
        """Returns a function that builds the candidate-to-action mapping for a model."""
        return slots_maker(self.spec, self.config.search, settings, batch_size, trains=trains)
