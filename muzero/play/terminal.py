"""Terminal interface: prints the board and reads moves by name or number."""

import json
from collections.abc import Callable

from muzero.metrics.formatting import format_score
from muzero.play.ending import move_warning
from muzero.play.errors import RequestError
from muzero.play.insight import root_moves
from muzero.play.session import Session
from muzero.play.words import ending, headline, named_action

HELP = """\
Enter a move by its name or number (m lists them).
u undo   h hint   m moves   n new game   r record   s first|second|both|watch
q quit   ? help   when watching, an empty line plays the next move"""


class Terminal:
    """Runs a game in the terminal until the user quits or the input ends.

    Args:
        session: The game to play.
        ask: Shows a prompt and returns a line; raises EOFError at the end of the input.
        show: Prints text.
    """

    def __init__(
        self,
        session: Session,
        ask: Callable[[str], str] = input,
        show: Callable[[str], None] = print,
    ) -> None:
        self.session, self._ask, self._show = session, ask, show

    def run(self) -> None:
        """Run the input loop."""
        self._show(HELP)
        self._draw()
        while True:
            session = self.session
            over = session.position.is_over
            if not over and not session.is_persons_turn and session.side != "watch":
                self._agent_moves()
                continue
            try:
                line = self._ask(self._prompt(over)).strip()
            except EOFError:
                return
            if line in ("q", "quit", "exit"):
                return
            try:
                self._do(line)
            except RequestError as exc:
                self._show(f"{exc}")

    def _prompt(self, over: bool) -> str:
        if over:
            return "game over (n new, u undo, r record, q quit)> "
        if self.session.side == "watch":
            return "Enter for the next move> "
        return f"{headline(self.session)}> "

    def _do(self, line: str) -> None:
        session = self.session
        word, _, rest = line.partition(" ")
        if line == "" and session.side == "watch" and not session.position.is_over:
            self._agent_moves()
        elif line in ("", "?", "help"):
            self._show(HELP)
        elif line in ("u", "undo"):
            session.undo(session.version)
            self._draw()
        elif line in ("h", "hint"):
            self._hint()
        elif line in ("m", "moves"):
            moves = session.legal_moves(session.position)
            self._show("  ".join(f"{move.action}:{move.name}" for move in moves))
        elif line in ("n", "new"):
            session.new_game(session.version)
            self._draw()
        elif line in ("r", "record"):
            self._show(json.dumps(session.record()))
        elif word in ("s", "side"):
            session.change(session.version, side=rest.strip())
            self._draw()
        else:
            action = self._action(line)
            if self._confirms(move_warning(session.position.state, action)):
                session.play(session.version, action)
                self._draw()

    def _confirms(self, warning: str | None) -> bool:
        if warning is None:
            return True
        self._show(warning)
        try:
            return self._ask("Play it anyway? (y/n)> ").strip().lower() in ("y", "yes")
        except EOFError:
            return False

    def _action(self, text: str) -> int:
        """Return the legal action named by `text`.

        Raises RequestError unless exactly one matches.
        """
        moves = self.session.legal_moves(self.session.position)
        return named_action({move.action: move.name for move in moves}, text)

    def _agent_moves(self) -> None:
        session = self.session
        position = session.position
        analysis = session.play_agent(session.version)
        if not session.may_analyse(position):
            self._show(f"The agent's move: {session.visible_move(-1).name}")
            self._draw()
            return
        is_whole = analysis.made == analysis.planned or analysis.proof or session.seconds
        cut = "" if is_whole else f" of {analysis.planned}"
        self._show(
            f"The agent plays {session.moves[-1].name}: value {_value(analysis.value)}, "
            f"{analysis.made}{cut} simulations{' (proved)' * bool(analysis.proof)}"
        )
        self._draw()

    def _hint(self) -> None:
        session = self.session
        analysis = session.analyse(session.version)
        lines = [
            f"value {_value(analysis.value)} (network value {_value(analysis.network_value)}) "
            "for the player to move; "
            f"{analysis.made} simulations with the weights of step {analysis.step}",
            f"{'move':>12} {'number':>6} {'prior':>6} {'visits':>6} {'q':>9} {'policy':>6}  "
            "predicted line",
        ]
        for move in root_moves(session, session.position)[:16]:
            line = " ".join(
                step["name"] if step["status"] == "legal" else f"({step['name']})"
                for step in move.get("line", [])
            )
            q = _value(move["q"]) if move["visits"] else "-"
            star = "*" if move["best"] else " "
            lines.append(
                f"{star}{move['name']:>11} {move['action']:6d} {move['prior']:6.3f} "
                f"{move['visits']:6d} {q:>9} {move['policy']:6.3f}  {line}"
            )
        self._show("\n".join(lines))

    def _draw(self) -> None:
        session = self.session
        self._show("\n" + session.visible_board(-1).as_text() + "\n")
        if session.position.is_over:
            self._show(f"{headline(session)}\n{ending(session)}")


def _value(value: float) -> str:
    return format_score(value, decimals=3, sign="+")
