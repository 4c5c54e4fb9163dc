"""An agent: a model and a search that choose moves.

Letters: `B` positions, `A` actions, `*O` the shape of an observation.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

import numpy as np
import numpy.typing as npt

from mcts import Model, Search, SearchSettings, run
from mcts.base import BoolArray, FloatArray, RootOutput, SearchOutput
from muzero.config.environments import EnvConfig
from muzero.envs.actions import PLAIN, ActionArray, ActionSpec
from muzero.envs.states import State
from muzero.evaluation.choice import Choice, Frames
from muzero.evaluation.noise import ChoiceNoise
from muzero.evaluation.saved_tree import SavedTree
from muzero.inference.rules import SearchModel, plant_roots
from muzero.inference.slots import EveryAction, Slots

if TYPE_CHECKING:
    import gymnasium


class BatchedAgent(Protocol):
    """What a player or an evaluation needs of an agent, such as `Agent`."""

    def act(
        self,
        observation: npt.NDArray[Any],
        legal: BoolArray,
        states: Sequence[State] | None = None,
    ) -> ActionArray:
        """Actions `[B]` (or rows `[B, D]`) for observations `[B, *O]` with legal actions `[B, A]`, and states `[B]` where there are any."""
        ...


class Positions(NamedTuple):
    """`B` positions as an agent searches them."""

    observation: npt.NDArray[Any]
    """`[B, *O]`."""
    legal: BoolArray | None = None
    """`[B, A]`; None where the positions do not tell."""
    states: Sequence[State] | None = None
    """`[B]`, where the game has states that can be copied."""


class Translator(Protocol):
    """Between the positions and actions of an environment itself and the trainer's."""

    first_action: int
    """The environment's number of the trainer's action 0, where it numbers them."""
    unit: float
    """Reward in the environment for each 1 that training is given."""

    def positions(self, given: Any, to_play: Any = None) -> Positions:
        """`B` positions as the environment gives them, or as observations `[B, *O]`, which stay as they are."""
        ...

    def position(self, observation: Any, info: Mapping[str, Any]) -> Positions:
        """One position, as `reset` and `step` of the environment tell it; its observation is a frame `[1, *F]`.

        Raises:
            ValueError: It is none of this environment's.
        """
        ...

    def named(self, actions: ActionArray) -> Any:
        """The environment's own actions for `[B]` or `[B, D]` of the trainer's: an array, or a list where they are of parts."""
        ...


@dataclass(slots=True)
class Effort:
    """What an agent has searched since it was made."""

    searches: int = 0
    """Positions searched; a forced move needs no search."""
    simulations: int = 0
    """Simulations made there."""


class Agent:
    """Chooses the search's own best action, or one that is nearly as good if the search has noise.

    Holds the arrays of `batch_size` searches; the model must have room for as many rows. Nothing is kept from one call to the
    next, but for the frames that `choose` has seen, and the generator of the noise (see `reseed`).

    Args:
        settings: Of the search; None plays the network's most likely action without one.
        actions: What an action is, and how many of them a search looks at if it cannot look at all.
        make_slots: What the search's slots stand for, given the model.
        noise: Scale of `ChoiceNoise`.
    """

    def __init__(
        self,
        model: SearchModel,
        settings: SearchSettings | None,
        *,
        num_actions: int,
        batch_size: int,
        num_threads: int = 1,
        actions: ActionSpec = PLAIN,
        make_slots: Callable[[Model], Slots] = EveryAction,
        noise: float = 0.0,
    ) -> None:
        self._noise = ChoiceNoise(noise)
        if settings is not None:
            settings = self._noise.scaled(settings)
        self.model = model
        self.settings = settings
        self.batch_size = batch_size
        self.num_actions = num_actions
        self.effort = Effort()
        self.translator: Translator | None = None
        """Lets the agent speak the language of an environment; None keeps to the trainer's."""
        self.env_config: EnvConfig | None = None
        """The environment that the agent was trained in; set by `load_agent`."""
        self.read_masks: Callable[[Any], BoolArray] | None = None
        """Converts a batch of the environment's own action masks to `[B, A]`, where the two differ."""
        self.frames = Frames()
        """What `choose` has seen of this episode, as far as the next observation needs it."""
        self._search = (
            None
            if settings is None
            else Search(
                settings,
                batch_size=batch_size,
                num_actions=actions.num_samples if actions.is_row else num_actions,
                num_threads=num_threads,
            )
        )
        self._actions, self._slots = actions, make_slots(model)

    def make_env(self, *, render_mode: str | None = None) -> "gymnasium.Env[Any, Any]":
        """Creates the environment as the agent was trained in it: arguments, action repeat, time limit.

        Its observations and `info` go to `choose` as they are; the agent scales and normalizes them.

        Args:
            render_mode: Passed to a Gymnasium environment; the others have one mode only.

        Raises:
            ValueError: The environment cannot be created, or no longer fits the agent.
        """
        from muzero.envs.single import make_single  # needs gymnasium

        if self.env_config is None:
            raise ValueError("this agent knows no environment: take one from muzero.load_agent")
        return make_single(self.env_config, render_mode)

    def reseed(self, seed: int) -> None:
        """Begin the noise anew, so that the same games come out the same."""
        self._noise.reseed(seed)

    def choose(self, observation: Any, info: Mapping[str, Any] | None = None) -> Choice:
        """The move at one position, and what the search saw.

        Where observations are stacked frames (Atari), the agent keeps them: show it every position, and call `reset` when an episode begins.

        Example:
            >>> observation, info = env.reset(seed=1)
            >>> env.step(agent.choose(observation, info).action)

        Args:
            observation: As the environment's `reset` and `step` return it, no batch; or a state of OpenSpiel's.
            info: What they return beside it; it may have the legal actions and the player to move.

        Raises:
            ValueError: That is no position of the agent's environment, or one without a legal action.
        """
        if self.translator is None:
            raise ValueError(
                "this agent knows no environment: take one from muzero.load_agent, or call act with a batch"
            )
        seen = self.translator.position(observation, info or {})
        legal = seen.legal
        if legal is None:
            legal = np.ones((1, self.num_actions), np.bool_)
        if not legal.any():
            raise ValueError("there is no legal action here: the episode is over")
        root = plant_roots(self.model, self.frames.see(seen.observation[0]), seen.states)
        first, tree = self.translator.first_action, None
        if self._search is None:
            best, value = self._actions.most_likely(root.prior_logits, legal), root.value[0]
            visits = np.zeros((1, 0), np.int32)
            policy: FloatArray = np.zeros((1, 0))
            slots = np.zeros(0, np.int64)
            if not self._actions.is_row:
                policy, slots = _softmax(root.prior_logits, legal), np.flatnonzero(legal[0])
        else:
            output = self._run(self._search, root, legal)
            best, value = self._slots.actions(output.best_action), output.value[0]
            visits, policy = output.visits, output.policy
            slots = np.flatnonzero(output.policy[0] if self._actions.is_row else legal[0])
            tree = SavedTree.of(
                self._search.tree,
                first_action=first,
                unit=self.translator.unit,
                rows=self._slots.rows_of(self._search.tree),
                named=self.translator.named,
            )
        # Without a search a slot is an action.
        actions = slots if tree is None else self._slots.first_row(slots)
        names = [_key(action) for action in self.translator.named(actions)] if len(slots) else []
        return Choice(
            action=_single(self.translator.named(best)),
            value=float(value) * self.translator.unit,
            visits={} if tree is None else dict(zip(names, visits[0, slots].tolist(), strict=True)),
            policy=dict(zip(names, policy[0, slots].tolist(), strict=True)),
            tree=tree,
        )

    def reset(self) -> None:
        """An episode begins: `choose` forgets the frames that it has seen."""
        self.frames.forget()

    def act(
        self,
        observation: Any,
        legal: BoolArray | None = None,
        states: Sequence[State] | None = None,
        *,
        to_play: Any = None,
    ) -> ActionArray:
        """Actions `[B]` (or rows `[B, D]`) for observations `[B, *O]` with legal actions `[B, A]`; any `B`.

        With a translator, as from `load_agent`, observations may also be as the environment gives them (OpenSpiel's are its states), and
        actions are its own.

        Args:
            legal: None takes those that the positions tell, or else all.
            states: Such as `pyspiel.State`s, for an agent that searches with the rules (`search.dynamics=rules`).
            to_play: `[B]` players to move, where the environment's own observations are of a game of two.
        """
        observation, legal, states = self._read(observation, legal, states, to_play)
        actions = self._actions.first_legal(legal)
        # A forced move needs no search.
        (open_rows,) = np.nonzero(self._actions.is_row | (legal.sum(axis=1) != 1))
        for start in range(0, len(open_rows), self.batch_size):
            rows = open_rows[start : start + self.batch_size]
            searched = None if states is None else [states[row] for row in rows.tolist()]
            actions[rows], _ = self._judge(observation[rows], legal[rows], searched)
        return self._named(actions)

    def judge(
        self,
        observation: Any,
        legal: BoolArray | None = None,
        states: Sequence[State] | None = None,
        *,
        to_play: Any = None,
    ) -> tuple[ActionArray, FloatArray]:
        """Actions `[B]` as `act` gives them, and values `[B]` of the positions, seen by the player to move.

        A value is the search's, or the network's where there is no search; forced moves are searched too.
        """
        observation, legal, states = self._read(observation, legal, states, to_play)
        actions, values = self._actions.zeros(len(legal)), np.zeros(len(legal), np.float32)
        for start in range(0, len(legal), self.batch_size):
            rows = slice(start, start + self.batch_size)
            searched = None if states is None else states[rows]
            actions[rows], values[rows] = self._judge(observation[rows], legal[rows], searched)
        return self._named(actions), values

    def policies(
        self, observation: npt.NDArray[Any], legal: BoolArray, states: Sequence[State] | None = None
    ) -> tuple[FloatArray, FloatArray]:
        """Policies `[B, A]` of the network and of its search, `B` up to `batch_size`; both are 0 where not legal.

        The search's is what self-play would make a target of, were there no noise. Raises ValueError if the agent does not
        search.
        """
        if self._search is None:
            raise ValueError("an agent that plays by its network alone has no policy of a search")
        observation, legal, states = self._read(observation, legal, states, None)
        root = plant_roots(self.model, observation, states)
        network = _softmax(root.prior_logits, legal)
        return network, run(self._search, self.model, root, legal).policy

    def _read(
        self,
        given: Any,
        legal: BoolArray | None,
        states: Sequence[State] | None,
        to_play: Any,
    ) -> tuple[npt.NDArray[Any], BoolArray, Sequence[State] | None]:
        """Observations, legal actions and states as the search takes them."""
        told = Positions(given)
        if self.translator is not None:
            told = self.translator.positions(given, to_play)
        if legal is None:
            legal = told.legal
        elif self.read_masks is not None:
            legal = self.read_masks(legal)
        if legal is None:
            legal = np.ones((len(told.observation), self.num_actions), np.bool_)
        # Environments give masks of numbers, and a batch of them is a list.
        legal = np.asarray(legal, np.bool_)
        return told.observation, legal, told.states if states is None else states

    def _named(self, actions: ActionArray) -> Any:
        return actions if self.translator is None else self.translator.named(actions)

    def _judge(
        self, observation: npt.NDArray[Any], legal: BoolArray, states: Sequence[State] | None
    ) -> tuple[ActionArray, FloatArray]:
        if not legal.any(axis=1).all():
            raise ValueError(
                "a position without a legal action cannot be played; the environment's `legal` is all False"
            )
        root = plant_roots(self.model, observation, states)
        if self._search is None:
            return self._actions.most_likely(root.prior_logits, legal), root.value
        output = self._run(self._search, root, legal)
        return self._slots.actions(output.best_action), output.value

    def _run(self, search: Search, root: RootOutput, legal: BoolArray) -> SearchOutput:
        root, legal = self._slots.roots(root, legal, None)
        noise = self._noise.draw(search.settings, legal)
        output = run(search, self._slots.model, root, legal, noise)
        output = self._noise.choose(search.settings, output, legal)
        self.effort.searches += len(legal)
        self.effort.simulations += int(output.num_simulations.sum())
        return output


def _single(actions: Any) -> Any:
    """The only one of `actions`; whole numbers as Python has them."""
    (action,) = actions
    if isinstance(action, np.floating):  # of a Box without axes, which holds arrays alone
        return np.asarray(action)
    return int(action) if isinstance(action, np.integer) else action


def _key(action: Any) -> Any:
    """An action as the key of a dictionary: its number, or its numbers as a tuple."""
    if isinstance(action, dict):
        return tuple((name, _key(part)) for name, part in action.items())
    if isinstance(action, tuple):
        return tuple(map(_key, action))
    plain = np.asarray(action).tolist()
    return tuple(np.ravel(plain).tolist()) if isinstance(plain, list) else plain


def _softmax(logits: FloatArray, legal: BoolArray) -> FloatArray:
    """Probabilities `[B, A]`, 0 where not legal."""
    logits = np.where(legal, logits, -np.inf)
    weights = np.exp(logits - logits.max(axis=1, keepdims=True))
    return weights / weights.sum(axis=1, keepdims=True)
