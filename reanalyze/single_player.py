"""Reanalyze for one player: refreshed returns, imagined episodes or graph searches."""

from mcts import Search
from muzero.config.graph import GraphConfig
from muzero.config.replay import ReanalyzeConfig, TargetsConfig
from muzero.inference.entity_models import EntityModel, LearnedModel
from muzero.planning.model import PackedModel
from muzero.replay.storage import RootPositions
from reanalyze.graphs import search_graphs
from reanalyze.imagine import Imagination
from reanalyze.leases import Refreshed, Roots
from reanalyze.returns import refresh_returns


class PoolRefresher:
    """Makes the targets of an `ImaginedPool`, which divides the leases by the model's trust.

    Args:
        has_learned_states: Whether the model is of a `LearnedStateNetwork`. Its imagined states
            cannot be stored, so it searches the positions of stored episodes instead.
    """

    def __init__(
        self,
        model: EntityModel,
        search: Search,
        config: ReanalyzeConfig,
        targets: TargetsConfig,
        idle_reward: float | None = None,
        graph: GraphConfig | None = None,
        *,
        has_learned_states: bool = False,
    ) -> None:
        self.model = model
        self.imagination = Imagination(model, search, config)
        self._config = config
        self._targets = targets
        self._search_of_returns = search if has_learned_states else None
        self._packed = None
        if config.graph_simulations and isinstance(model, LearnedModel):
            self._packed = PackedModel(model, idle_reward, graph)

    def refresh(self, positions: RootPositions | Roots) -> Refreshed:
        """Returns positions with new targets."""
        model = self.model
        if isinstance(positions, RootPositions) and positions.moves is not None:
            assert isinstance(model, LearnedModel)
            records = refresh_returns(
                model, positions, self._config, self._targets, self._search_of_returns
            )
        elif self._packed is not None and self._packed.is_trusted:
            records = search_graphs(self._packed, positions, self._config)
        else:
            records = self.imagination.play(positions)

        trust = model.trust if isinstance(model, LearnedModel) else 1.0  # the rules are exact
        assert trust is not None
        return Refreshed(
            records["policy"], records["value"], model.version, imagined=records, trust=trust
        )
