"""MuZero on observed states, with a transition that predicts what an action changes.

A layout (a board, counts, a grid or a table) supplies `observe`, `read` and the transition. A value
head supplies the format of the latents and the reward of an edge: `categorical.py` for two
players, and `scalar.py` for one.

Shapes: `B` batch size, `A` actions, `*O` observation shape, `*S` state shape, `L` latent size.
"""

from abc import abstractmethod
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple, Protocol

from torch import Tensor

from muzero.config.networks import NetworkConfig
from muzero.network.base import (
    ILLEGAL_PENALTY,
    LEAST_LEGAL_LOGIT,
    MuZeroNetwork,
    NetworkOutput,
    NetworkSpec,
)
from muzero.network.precision import without_autocast
from muzero.network.transition import Outcome, Transition


class ActionLogits(Protocol):
    """What every value head reads from a state."""

    @property
    def policy(self) -> Tensor:
        """`[B, A]` logits."""

    @property
    def legal(self) -> Tensor:
        """`[B, A]` logits that each action is legal."""


class Node[PlayerT: Tensor | None](NamedTuple):
    """The inputs of a transition, as a latent holds them."""

    state: Tensor
    """`[B, *S]`."""
    player: PlayerT
    """`[B]` (int64) the player to move, or None in a single-player task."""
    chance: Tensor | None = None
    """`[B]` random numbers that decide the outcomes of chance below this node."""


class Step[PlayerT: Tensor | None, ReadingT: ActionLogits](NamedTuple):
    """The predicted result of an action."""

    change: Any
    """The raw outputs of the transition."""
    outcome: Outcome
    node: Node[PlayerT]
    reading: ReadingT
    policy: Tensor
    """`[B, A]` the reading's logits, without the actions that it predicts to be illegal."""


class ChangesNetwork[PlayerT: Tensor | None, ReadingT: ActionLogits](MuZeroNetwork):
    """Predicts the next state, and evaluates it like a real one.

    A correct prediction therefore adds no error with depth.
    """

    needs_float32 = True
    """States are copied and compared exactly, so only the layers may use bfloat16."""
    allows_bfloat16 = False
    """A layer in bfloat16 reads 501 as 500. A layout may allow it if that cannot matter."""
    transition: Transition[Any]

    @abstractmethod
    def observe(self, observation: Tensor) -> tuple[Tensor, PlayerT]:
        """Converts observations `[B, *O]` to states `[B, *S]` and their players."""

    @abstractmethod
    def read(self, state: Tensor, player: PlayerT, /) -> ReadingT:
        """Evaluates states."""

    def hand_over(self, state: Tensor, passes: Tensor, /) -> Tensor:
        """Returns the part of states that the transition predicts.

        It is shown in the other player's view where `passes` `[B]` (int64) is 1.
        """
        return state

    def after(self, state: Tensor, outcome: Outcome, player: PlayerT, /) -> tuple[Tensor, PlayerT]:
        """Returns the states and players that follow an outcome of the transition."""
        return outcome.state, player

    @abstractmethod
    def unpack(self, latent: Tensor) -> Node[PlayerT]:
        """Returns the nodes that latents `[B, L]` hold."""

    @abstractmethod
    def output(
        self, latent: Tensor, action: Tensor, step: Step[PlayerT, ReadingT]
    ) -> NetworkOutput:
        """Returns the next latents, and the value head's outputs for a step from `latent`."""

    def recurrent_inference(self, latent: Tensor, action: Tensor) -> NetworkOutput:
        """Applies the transition, and evaluates the predicted states."""
        return self._step_with(self.read, latent, action)

    def _step_with(
        self, read: Callable[[Tensor, PlayerT], ReadingT], latent: Tensor, action: Tensor
    ) -> NetworkOutput:
        node = self.unpack(latent)
        with without_autocast(latent.device):  # the rules do not depend on the precision
            change = self.transition(node.state, node.player, action)
            outcome = self.transition.outcome(change, node.chance)
            state, player = self.after(node.state, outcome, node.player)
        reading = read(state, player)

        # Nothing is trained on illegal actions. Roots need no such mask, because theirs is known.
        policy = reading.policy - ILLEGAL_PENALTY * (reading.legal < LEAST_LEGAL_LOGIT)
        reached = Node(state, player, node.chance)
        return self.output(latent, action, Step(change, outcome, reached, reading, policy))

    def step(self, latent: Tensor, action: Tensor) -> tuple[Tensor, Tensor, Tensor | None]:
        """Returns the next latents, the reward logits and any turn logits."""
        output = self.recurrent_inference(latent, action)
        assert output.reward_logits is not None
        return output.latent, output.reward_logits, output.turn_logit


def unmet(config: NetworkConfig, spec: NetworkSpec, own: Mapping[str, bool]) -> Iterator[str]:
    """Yields a message if a shared requirement, or one of a subclass's `own`, is not met."""
    requirements = {
        **own,
        "network.num_chance_codes=0": config.num_chance_codes == 0,
        "network.projection_size=0": config.projection_size == 0,
    }
    if missing := [name for name, is_met in requirements.items() if not is_met]:
        yield (
            f"network.transition is 'changes'; it needs {' and '.join(missing)}; change that, or "
            "set network.transition=latent"
        )
