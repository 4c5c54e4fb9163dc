"""Reanalyze for one player: refreshed returns or imagined episodes."""

from mcts import Search
from muzero.config.replay import ReanalyzeConfig, TargetsConfig
from muzero.inference.entity_models import EntityModel, LearnedModel
from muzero.replay.imagined import Records
from muzero.replay.storage import RootPositions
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
        *,
        has_learned_states: bool = False,
    ) -> None:
        self.model = model
        self.imagination = Imagination(model, search, config)
        self._config = config
        self._targets = targets
        self._search_of_returns = search if has_learned_states else None

    def refresh(self, positions: RootPositions | Roots) -> Refreshed:
        """Returns positions with new targets."""
        model = self.model
        if isinstance(positions, RootPositions) and positions.moves is not None:
            assert isinstance(model, LearnedModel)
            records = refresh_returns(
                model, positions, self._config, self._targets, self._search_of_returns
            )
        else:
            records = self._imagine(positions)

        trust = model.trust if isinstance(model, LearnedModel) else 1.0  # the rules are exact
        assert trust is not None
        return Refreshed(
            records["policy"], records["value"], model.version, imagined=records, trust=trust
        )

    def _imagine(self, positions: RootPositions | Roots) -> Records:
        return self.imagination.play(positions)
