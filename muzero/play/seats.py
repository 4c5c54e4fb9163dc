"""A game with seats between a person and the agent, which reveals only what the person may know.

It shares nothing with `Session`, whose positions, values, trees, records and undo would all leak.
"""

from collections.abc import Callable
from typing import Any

import numpy as np

from muzero.config.environments import EnvConfig, OpenSpielConfig
from muzero.envs.base import EnvSpec
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.seats import SeatFrames, next_seed
from muzero.evaluation.agent import Agent
from muzero.play.errors import RequestError, Versioned
from muzero.play.words import named_action

_SIDES = {"first": 1, "second": 2}
HELP = "Enter a move by its name or number.   n new game   s SEAT change seats   q quit"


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
        if not isinstance(config, OpenSpielConfig):
            raise ValueError(
                f"{config.name} has no text that shows one agent only what it may see, so it "
                "cannot be played here; use muzero.load_agent in your own loop (docs/games.md)"
            )
        from muzero.envs.open_spiel.loading import load_game  # other games need no OpenSpiel
        from muzero.envs.open_spiel.seats import OpenSpielSeats, SeatView

        game = load_game(config)
        self._type, self._game = game.get_type(), OpenSpielSeats(SeatView(game))
        if not (
            self._type.provides_information_state_string or self._type.provides_observation_string
        ):
            raise ValueError(f"{config.name} has no text that shows one player's view of the game")
        self._agent, self._spec, self._seed = agent, spec, seed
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
            if self._game.seat < 0:
                raise RequestError("game_over", "the game is over")
            if action not in self._game.state.legal_actions():
                raise RequestError("illegal_move", f"{action} is not a legal move")
            self._game.step(action)
            self._let_agent_move()

    def view(self) -> dict[str, Any]:
        """Returns all that the person may see. The whole state is revealed only after the end."""
        with self.lock:
            state, seat, is_over = self._game.state, self._seat, self._game.seat < 0
            texts = []
            if not is_over and self._type.provides_observation_string:
                texts.append(state.observation_string(seat))
            if not is_over and self._type.provides_information_state_string:
                texts.append(state.information_state_string(seat))
            return {
                "version": self.version,
                "game": self._spec.name,
                "seat": seat + 1,
                "num_seats": self._spec.num_seats,
                "text": str(state) if is_over else "\n\n".join(dict.fromkeys(texts)),
                "legal": [
                    {"action": action, "name": state.action_to_string(seat, action)}
                    for action in state.legal_actions()
                ],
                "returns": returns_of(state) if is_over else None,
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
        self._let_agent_move()

    def _let_agent_move(self) -> None:
        game = self._game
        while game.seat not in (self._seat, -1):
            frame = np.zeros((1, *self._spec.frame_shape), np.float32)
            legal = np.zeros((1, self._spec.num_actions), np.bool_)
            game.observe(frame[0], legal[0])
            self._frames.complete(frame[0], game.seat)
            game.step(int(self._agent.act(frame, legal)[0]))
        if game.seat < 0:
            self._num_games += 1
            self._total += returns_of(game.state)[self._seat]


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
                show(
                    f"Game over. Your return is {view['returns'][view['seat'] - 1]:g}; your total "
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
