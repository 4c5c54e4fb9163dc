"""A game with seats between a person and the agent, which reveals only what the person may know.

It shares nothing with `Session`, whose positions, values, trees, records and undo would all leak.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Any, TextIO

import numpy as np

from muzero.checkpoint import Checkpoint
from muzero.cli.play import PlayArguments, serve_page
from muzero.config.environments import EnvConfig, GymConfig, OpenSpielConfig
from muzero.envs.base import EnvSpec
from muzero.envs.display import format_observation
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.seats import LONGEST_REPLAY, TRUNCATED, SeatFrames, next_seed
from muzero.evaluation.agent import Agent
from muzero.play.api import Api, Endpoint, api_of, short_text
from muzero.play.errors import RequestError, Versioned
from muzero.play.words import named_action
from muzero.runtime.assembly.components import Builder

_SIDES = {"first": 1, "second": 2}
HELP = "Enter a move by its name or number.   n new game   s SEAT change seats   q quit"


class _OpenSpielTable:
    """Describes an OpenSpiel game to a person. The whole state is revealed after the end."""

    def __init__(self, config: OpenSpielConfig) -> None:
        from muzero.envs.open_spiel.loading import load_game  # other games need no OpenSpiel
        from muzero.envs.open_spiel.seats import OpenSpielSeats, SeatView

        game = load_game(config)
        self._type = game.get_type()
        self.game = OpenSpielSeats(SeatView(game))
        if not (
            self._type.provides_information_state_string or self._type.provides_observation_string
        ):
            raise ValueError(f"{config.name} has no text that shows one player's view of the game")

    def movers_text(self) -> str:
        state, seat = self.game.state, self.game.seat
        texts = []
        if self._type.provides_observation_string:
            texts.append(state.observation_string(seat))
        if self._type.provides_information_state_string:
            texts.append(state.information_state_string(seat))
        return "\n\n".join(dict.fromkeys(texts))

    def action_name(self, action: int) -> str:
        return str(self.game.state.action_to_string(self.game.seat, action))

    def outcome(self, last_text: str, rewards: list[float]) -> tuple[str, list[float]]:
        """Returns the final text and the returns. Chance alone can end a game, without a step."""
        return str(self.game.state), returns_of(self.game.state)


class _PettingZooTable:
    """Describes a PettingZoo game by a seat's observation, since `render()` may show all cards."""

    def __init__(self, config: GymConfig) -> None:
        from muzero.envs.gym.pettingzoo_seats import make_seats  # needs Gymnasium

        self.game = make_seats(config)

    def movers_text(self) -> str:
        return format_observation(self.game.seen())

    def action_name(self, action: int) -> str:
        return self.game.action_name(action)

    def outcome(self, last_text: str, rewards: list[float]) -> tuple[str, list[float]]:
        """Returns the final text and the returns."""
        return last_text and f"Before your last move, you saw:\n{last_text}", rewards


class SeatSession(Versioned):
    """The person has one seat, and the agent moves at once for all others.

    Args:
        side: `first`, `second`, or the number of a seat, counted from 1.
        seed: Determines the deals and the agent's samples.

    Raises:
        ValueError: The game cannot be shown to a person, or has no such seat.
    """

    def __init__(self, agent: Agent, config: EnvConfig, spec: EnvSpec, *, side: str, seed: int):
        super().__init__()
        self._table: _OpenSpielTable | _PettingZooTable
        if isinstance(config, GymConfig):
            self._table = _PettingZooTable(config)
        else:
            assert isinstance(config, OpenSpielConfig)
            self._table = _OpenSpielTable(config)
        self._game = self._table.game
        self._agent, self._spec, self._seed = agent, spec, seed
        # The agent would otherwise play on forever in a game that the person's seat has left.
        self._max_steps = config.max_episode_steps or LONGEST_REPLAY
        self._frames = SeatFrames(spec, config.num_stacked_frames)
        self._seat, self._num_games, self._total = self._seat_of(side), 0, 0.0
        agent.reseed(seed)
        self._deal()

    def new_game(self, version: int, side: str | None = None) -> None:
        """Deals again, in another seat if `side` is given. An unfinished game does not count."""
        with self.changing(version):
            if side is not None:
                self._seat = self._seat_of(side)
            self._deal()

    def play(self, version: int, action: int) -> None:
        """Plays the person's move, then the agent's until the person is to move again."""
        with self.changing(version):
            if self._returns is not None:
                raise RequestError("game_over", "the game is over")
            if action not in self._legal:
                raise RequestError("illegal_move", f"{action} is not a legal move")
            self._step(action)
            self._let_agent_move()

    def view(self) -> dict[str, Any]:
        """Returns all that the person may see."""
        with self.lock:
            return {
                "version": self.version,
                "game": self._spec.name,
                "seat": self._seat + 1,
                "num_seats": self._spec.num_seats,
                "text": self._text,
                "legal": [{"action": action, "name": name} for action, name in self._legal.items()],
                "returns": self._returns,
                "is_truncated": self._returns is not None and self._is_truncated,
                "num_games": self._num_games,
                "total": self._total,
            }

    def _seat_of(self, side: str) -> int:
        number = int(side) if side.isdecimal() else _SIDES.get(side, 0)
        if not 1 <= number <= self._spec.num_seats:
            raise RequestError(
                "bad_value",
                f"side={side} must be first, second or a seat from 1 to {self._spec.num_seats}",
            )
        return number - 1

    def _deal(self) -> None:
        self._seed = next_seed(~self._seed)
        self._game.reset(self._seed)
        self._frames.forget()
        self._text = ""
        self._legal: dict[int, str] = {}
        self._rewards = np.zeros(self._spec.num_seats)
        self._returns: list[float] | None = None
        self._num_steps = 0
        self._is_truncated = False
        self._let_agent_move()

    def _step(self, action: int) -> None:
        game = self._game
        self._rewards += game.step(action) or 0.0
        self._num_steps += game.has_stepped
        self._is_truncated |= (self._seat, TRUNCATED) in game.left

    def _let_agent_move(self) -> None:
        """Plays until the person is to move or the game is over, and notes what the person sees."""
        game, table = self._game, self._table
        while game.seat >= 0 and self._num_steps < self._max_steps:
            frame = np.zeros((1, *self._spec.frame_shape), np.float32)
            legal = np.zeros((1, self._spec.num_actions), np.bool_)
            game.observe(frame[0], legal[0])
            if game.seat == self._seat:
                self._text = table.movers_text()
                self._legal = {x: table.action_name(x) for x in np.flatnonzero(legal).tolist()}
                return
            self._frames.complete(frame[0], game.seat)
            self._step(int(self._agent.act(frame, legal)[0]))

        if game.seat >= 0:
            self._rewards += game.truncate() or 0.0
            self._is_truncated = True
        self._legal = {}
        self._text, self._returns = table.outcome(self._text, self._rewards.tolist())
        self._num_games += 1
        self._total += self._returns[self._seat]


def play_in_terminal(
    session: SeatSession, ask: Callable[[str], str] = input, show: Callable[[str], None] = print
) -> None:
    """Plays until the user quits or the input ends. It prints nothing but `SeatSession.view`."""
    show(HELP)
    shown = None
    while True:
        view = session.view()
        moves = {move["action"]: move["name"] for move in view["legal"]}
        if view["version"] != shown:
            shown = view["version"]
            show(f"\n{view['text']}\n")
            if view["returns"] is None:
                show("  ".join(f"{action}:{name}" for action, name in moves.items()))
            else:
                ending = "Stopped at the move limit" if view["is_truncated"] else "Game over"
                show(
                    f"{ending}. Your return is {view['returns'][view['seat'] - 1]:g}; your total "
                    f"after game {view['num_games']} is {view['total']:g}."
                )
        try:
            line = ask(f"seat {view['seat']}> " if moves else "n new game, q quit> ").strip()
        except EOFError:
            return
        word, _, rest = line.partition(" ")
        try:
            if line in ("q", "quit", "exit"):
                return
            if line in ("", "?", "help", "m"):
                show(HELP)
                shown = None
            elif line in ("n", "new") or word in ("s", "side"):
                session.new_game(view["version"], rest.strip() if word in ("s", "side") else None)
            else:
                session.play(view["version"], named_action(moves, line))
        except RequestError as error:
            show(str(error))


API = Api(
    page="seats.html",
    package="muzero.algorithms.seats",
    reads={"state": Endpoint(SeatSession.view)},
    writes={
        "new": Endpoint(SeatSession.new_game, ("version",), {"side": short_text}),
        "move": Endpoint(SeatSession.play, ("version", "action")),
    },
)
api_of.register(SeatSession, lambda session: API)


def play(
    builder: Builder,
    checkpoint: Checkpoint,
    run_dir: Path,
    arguments: PlayArguments,
    engine_output: TextIO | None,
) -> None:
    """Takes one seat of a game, and leaves the others to the agent."""
    defaults, env = PlayArguments(), builder.config.env
    for name in ("gtp", "uci", "strength", "seconds"):
        if getattr(arguments, name) != getattr(defaults, name):
            raise ValueError(f"{name}=... is not supported for a game with seats; omit it")
    agent = builder.agent(1, arguments.simulations)
    agent.model.load(checkpoint.tensors("acting"), checkpoint.step)
    session = SeatSession(agent, env, builder.spec, side=arguments.side, seed=arguments.chance_seed)
    print(f"{env.name}, learner step {checkpoint.step}; the agent samples its policy", flush=True)
    try:
        if arguments.web:
            serve_page(session, arguments.host, arguments.port)
        else:
            play_in_terminal(session)
    except KeyboardInterrupt:
        print()
