"""Self-play searches: full or fast, with or without noise, from a new root or a reused subtree.

Shapes: `B` games, `n` searched games, `A` actions, `K` candidate actions of a search, `T` size of a
policy target.
"""

from collections.abc import Callable
from dataclasses import fields
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt

from mcts import (
    Model,
    ModelOutput,
    RootOutput,
    Search,
    SearchOutput,
    SearchSettings,
    Selection,
    draw_noise,
    run,
    select_actions,
)
from mcts.pipeline import SearchPair, run_pipelined, split_rows
from muzero.config.schema import SelfPlayConfig
from muzero.envs.actions import ActionArray
from muzero.envs.states import State
from muzero.envs.task.loops import NO_STATE
from muzero.inference import root_values
from muzero.inference.entity_models import LearnedModel
from muzero.inference.local import LocalModel
from muzero.inference.lookahead import Lookahead
from muzero.inference.model_free import ModelFreeEdges
from muzero.inference.pair import ModelPair
from muzero.inference.revisits import make_revisit_cost, no_memories
from muzero.inference.root_batch import RootBatch
from muzero.inference.rules import RulesModel, SearchModel, plant_roots
from muzero.inference.slots import EveryAction, Slots
from muzero.selfplay.wins import only_wins

BoolArray = npt.NDArray[np.bool_]
RowArray = npt.NDArray[np.intp]
NO_TREE = -1
_PREFIX = "tree_"  # of the array names in a checkpoint


class Decision(NamedTuple):
    """The results of searching `n` positions."""

    action: ActionArray
    """`[n]` or `[n, D]` action to play."""
    policy: npt.NDArray[np.floating]
    """`[n, T]` policy target (see `Slots.target`); 0 where there is none."""
    slot_policy: npt.NDArray[np.floating]
    """`[n, K]` search policy over the candidate actions, also for fast searches."""
    has_policy: BoolArray
    """`[n]` whether the search was a full one, whose policy is a training target."""
    root_value: npt.NDArray[np.floating]
    """`[n]` search value, for the player to move."""
    depth: npt.NDArray[np.floating]
    """`[n]` mean depth of the simulations, in edges."""
    num_simulations: npt.NDArray[np.int32]
    """`[n]` simulations run."""


class CountedModel:
    """Forwards the search's requests to `model` and counts them. Use one per search thread."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self.num_calls = 0
        """Calls since `clear`."""
        self.num_rows = 0
        """Positions evaluated in those calls."""

    def recurrent(self, selection: Selection) -> ModelOutput:
        """Counts the call and forwards it to the model."""
        self.note(len(selection.row))
        return self._model.recurrent(selection)

    def note(self, num_rows: int) -> None:
        """Counts a call with `num_rows` positions."""
        self.num_calls += 1
        self.num_rows += num_rows

    def clear(self) -> None:
        """Resets the counts to 0."""
        self.num_calls = self.num_rows = 0


class MoveSearcher:
    """Searches the current positions and chooses the actions.

    Playout cap randomization (KataGo, section 3.1): with probability `full_search_fraction` a
    position gets a full search, with noise and forced playouts, and its policy becomes a target.
    Otherwise it gets a fast search with neither. This is sampled for every game and move, and full
    and fast searches share a batch.

    Progressive simulations (MiniZero): the caller passes the current number of simulations of a
    full search to `decide`. A fast search never exceeds it.

    With `reuse_subtree`, the subtree below the played move is kept for the next search. The search
    batch then has one element per game, and a game that needs no search gets a single simulation
    whose result is ignored.

    Args:
        search: Must support `B` games and use `settings`. A `SearchPair` needs a `ModelPair`. A
            `Lookahead` replaces the tree.
        root_value: `mean`, `policy` or `best`; see `SearchConfig.root_value`.
        make_slots: Given the model, builds the mapping from search candidates to actions. A
            `SearchPair` always searches all actions.
        revisit_cost, idle_reward: See `SearchConfig`.
        min_trust: See `ModelFreeEdges`.
    """

    def __init__(
        self,
        model: SearchModel | ModelPair,
        search: Search | SearchPair | Lookahead,
        settings: SearchSettings,
        config: SelfPlayConfig,
        *,
        root_value: str,
        make_slots: Callable[[Model], Slots] = EveryAction,
        revisit_cost: float = 0.0,
        idle_reward: float | None = None,
        min_trust: float | None = None,
    ) -> None:
        self.model, self.search = model, search
        self._settings, self._root_value = settings, root_value
        self._full_fraction = config.full_search_fraction
        self._num_fast = config.fast_simulations
        if self._full_fraction < 1.0 and self._num_fast is None:
            raise ValueError(
                f"selfplay.full_search_fraction={self._full_fraction:g} needs "
                "selfplay.fast_simulations"
            )
        self._reuses = config.reuse_subtree
        self._finds_wins = (
            config.finds_wins
            and settings.winning_return is not None
            and not (settings.num_chance_outcomes or self._reuses)
        )
        self._tries_each_once = config.max_depth == 1 and settings.kind == "gumbel"
        # The steps of a small latent model take less time than the calls.
        is_latent = isinstance(model, LocalModel) and model.has_learned_states
        self._batches_roots = is_latent and settings.kind == "gumbel"
        self._keeps_trees = False
        self.num_simulations_made = 0
        """Simulations run by the last `decide`, including those whose result was ignored."""
        halves = model.halves if isinstance(model, ModelPair) else (model,)
        self._revisits = make_revisit_cost(model, revisit_cost, settings, idle_reward)
        self._memories = no_memories(model.batch_size)
        searched: list[Model] = [self._revisits or half for half in halves]
        if min_trust is not None and isinstance(model, LearnedModel):
            searched = [ModelFreeEdges(model, searched[0], min_trust)]
        self._counted = [CountedModel(each) for each in searched]
        self._slots = make_slots(self._counted[0])

    @property
    def network_calls(self) -> tuple[int, int]:
        """Network calls made by the last `decide`, and the total positions they evaluated."""
        return (
            sum(model.num_calls for model in self._counted),
            sum(model.num_rows for model in self._counted),
        )

    def decide(
        self,
        rows: RowArray,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states_of: Callable[[RowArray], list[State] | None],
        temperature: npt.NDArray[np.float64],
        rng: np.random.Generator,
        num_simulations: int,
    ) -> Decision:
        """Searches the games at the indices `rows` `[n]`, of which there must be at least one.

        Args:
            observation: `[B, *O]` observations of all games.
            legal: `[B, A]` legal action masks of all games.
            states_of: Returns the simulator states of the given games, if the model uses the rules.
            temperature: `[n]` temperature for sampling actions from the visit counts.
            num_simulations: Simulations of a full search, from 1 to the search's capacity.
        """
        # Reused trees stay at their game's index. Otherwise, skip games that need no search.
        batch = np.arange(len(legal)) if self._reuses else rows
        if len(batch) < len(legal):
            observation, legal = observation[batch], legal[batch]
        self._count_roots(len(batch))
        states = states_of(batch)
        if isinstance(self.search, Lookahead):
            return self._look_ahead(self.search, observation, legal, states, rng, num_simulations)
        root = plant_roots(self.model, observation, states, legal)
        if self._finds_wins and isinstance(self.model, RulesModel) and states is not None:
            legal = only_wins(self.model.rules, states, legal, root.value, self._settings)
        if self._revisits is not None:
            self._memories[batch] = self._revisits.begin(self._memories[batch], root.value)
        is_needed = np.isin(batch, rows) if self._reuses else np.ones(len(batch), np.bool_)
        is_full, options = self._caps(is_needed, num_simulations, rng)
        root, legal = self._slots.roots(root, legal, rng)
        if self._tries_each_once:  # a second visit would repeat the first
            planned = options.get("num_simulations", num_simulations)
            options["num_simulations"] = np.minimum(planned, np.count_nonzero(legal, axis=1))
        noise = draw_noise(self._settings, legal, rng)
        if self._keeps_trees:
            options["kept"] = True
        output = self._search(root, legal, noise, options)
        self.num_simulations_made = int(output.num_simulations.sum())
        if len(rows) < len(batch):
            output = SearchOutput(
                **{field.name: getattr(output, field.name)[rows] for field in fields(output)}
            )
            is_full, legal = is_full[rows], legal[rows]
        # Forced playouts must not make an action more likely to be played, either.
        weights = output.policy if self._settings.forced_playouts > 0 else None
        slot = select_actions(output, legal, temperature, rng, weights=weights)
        policy = self._slots.target(output)
        if not is_full.all():
            policy = np.where(is_full[:, None], policy, np.zeros_like(policy))
        value = root_values.root_value(output, self._root_value)
        return Decision(
            self._slots.actions(slot),
            policy,
            output.policy,
            is_full,
            value,
            output.depth,
            output.num_simulations,
        )

    def _look_ahead(
        self,
        lookahead: Lookahead,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: list[State] | None,
        rng: np.random.Generator,
        num_simulations: int,
    ) -> Decision:
        is_full, options = self._caps(np.ones(len(legal), np.bool_), num_simulations, rng)
        looked = lookahead.run(
            observation,
            legal,
            states,
            rng,
            num_simulations=options.get("num_simulations", num_simulations),
            explores=is_full,
            root_value=self._root_value,
        )
        self._counted[0].note(looked.num_results)
        self.num_simulations_made = int(looked.num_moves.sum())
        policy = looked.policy if is_full.all() else looked.policy * is_full[:, None]
        depth = np.ones(len(legal), np.float32)
        return Decision(
            looked.action, policy, looked.policy, is_full, looked.value, depth, looked.num_moves
        )

    def follow(self, action: npt.NDArray[np.integer], goes_on: BoolArray) -> None:
        """Keeps the subtrees below the played `action` `[B]` where `goes_on` `[B]` is set.

        Call it after `decide`. The other games start from a new root.
        """
        if self._revisits is not None:
            self._memories[np.flatnonzero(~goes_on)] = NO_STATE
        if not self._reuses:
            return
        assert not isinstance(self.search, Lookahead)
        kept = self.search.keep_subtrees(np.where(goes_on, action, NO_TREE).astype(np.int32))
        self.model.move_nodes(kept.source, kept.num_nodes)
        self._keeps_trees = True

    def allow_loops(self) -> None:
        """Stops charging `revisit_cost`."""
        if self._revisits is not None:
            self._revisits.turn_off()

    def forget(self) -> None:
        """Discards all kept trees, for when the games have jumped to other positions."""
        self._memories[:] = NO_STATE
        self._keeps_trees = False

    def state(self) -> tuple[dict[str, npt.NDArray[Any]], dict[str, Any] | None]:
        """Returns the arrays of any visited states and kept trees, and the trees' JSON or None."""
        memories = {} if self._revisits is None else {"visited_states": self._memories.copy()}
        if not self._keeps_trees:
            return memories, None
        assert not isinstance(self.search, Lookahead)
        arrays = self.search.kept_state()
        if not isinstance(self.model, RulesModel):
            arrays["latents"] = self.model.latents(arrays["num_nodes"])
        return memories | {_PREFIX + name: x for name, x in arrays.items()}, self._tree_kind()

    def restore(
        self,
        arrays: dict[str, npt.NDArray[Any]],
        meta: dict[str, Any] | None,
        observation: npt.NDArray[Any],
        states_of: Callable[[RowArray], list[State] | None],
    ) -> None:
        """Restores the result of `state` at the positions `observation` `[B, *O]`.

        Trees saved with different search settings, or with latent states in the format of another
        device or precision, are discarded. The next searches then start from new roots.
        """
        self._memories[:] = arrays.get("visited_states", NO_STATE)
        self._keeps_trees = self._reuses and meta == self._tree_kind()
        if not self._keeps_trees:
            return
        trees = {
            name.removeprefix(_PREFIX): array
            for name, array in arrays.items()
            if name.startswith(_PREFIX)
        }
        assert not isinstance(self.search, Lookahead)
        self.search.restore_kept(trees)
        num_nodes = trees["num_nodes"]
        if not isinstance(self.model, RulesModel):
            self.model.restore_latents(num_nodes, trees["latents"])
            return
        assert isinstance(self.search, Search)
        tree, states = self.search.tree, states_of(np.arange(len(num_nodes)))
        assert states is not None
        is_node = np.arange(tree.num_nodes) < num_nodes[:, None]
        parents, actions = tree.parents[is_node], tree.actions[is_node]
        self.model.replay_nodes(states, observation, num_nodes, parents, actions)

    def _search(
        self,
        root: RootOutput,
        legal: BoolArray,
        noise: npt.NDArray[np.floating],
        options: dict[str, Any],
    ) -> SearchOutput:
        if isinstance(self.search, SearchPair):
            first, second = self._counted
            return run_pipelined(self.search.halves, (first, second), root, legal, noise, **options)
        assert isinstance(self.search, Search)
        model = self._slots.model
        if isinstance(self.model, LocalModel) and self._batches_roots:
            model = RootBatch(self.model, self._settings, root, legal, noise)
            self._counted[0].note(model.num_edges)
        return run(self.search, model, root, legal, noise, **options)

    def _count_roots(self, num_rows: int) -> None:
        """Resets the counts, then counts the root evaluation (one call per half if pipelined)."""
        first = num_rows if len(self._counted) == 1 else split_rows(num_rows)
        for model, rows in zip(self._counted, (first, num_rows - first), strict=False):
            model.clear()
            if rows > 0:
                model.note(rows)

    def _tree_kind(self) -> dict[str, Any]:
        """Returns the properties that saved trees must share with this search."""
        settings = self._settings
        return {
            "kind": settings.kind,
            "num_simulations": settings.num_simulations,
            "model": "rules" if isinstance(self.model, RulesModel) else self.model.latent_format,
        }

    def _caps(
        self, is_needed: BoolArray, num_full: int, rng: np.random.Generator
    ) -> tuple[BoolArray, dict[str, Any]]:
        """Samples which games get a full search; also returns the options for `Search.begin`."""
        count = len(is_needed)
        is_full = np.ones(count, np.bool_)
        if self._full_fraction < 1.0:
            is_full = rng.random(count) < self._full_fraction
        if is_full.all() and is_needed.all() and num_full == self._settings.num_simulations:
            return is_full, {}
        num_simulations = np.where(is_full, num_full, min(self._num_fast or 1, num_full))
        num_simulations[~is_needed] = 1
        return is_full, {"num_simulations": num_simulations, "explored": is_full}
