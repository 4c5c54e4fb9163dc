"""Serializes a session to the JSON object that the page displays."""

from dataclasses import asdict
from typing import Any

from muzero.config.environments import OpenSpielConfig
from muzero.envs.open_spiel.returns import returns_of
from muzero.evaluation.play_search import MAX_SIMULATIONS
from muzero.metrics.png import png_url
from muzero.play.ending import move_warning, winners_cells
from muzero.play.insight import losses, mark_of, root_moves, value_of
from muzero.play.session import SIDES, STRENGTHS, Session
from muzero.play.words import ending, headline, player_names


def view(session: Session, ply: int | None = None) -> dict[str, Any]:
    """Return the game state, with the search of the position after `ply` moves (None: current).

    Position values are from the perspective of player 0. The values and Q-values of a search are
    from the perspective of its player to move. Raises RequestError if the position does not exist.
    """
    with session.lock:
        shown = session.position_at(ply)
        place = len(session.moves) if ply is None else ply
        newest = session.position
        board = session.visible_board(place)
        return {
            "version": session.version,
            "game": {
                "name": getattr(session.config, "game", session.config.name),
                "parameters": {name: str(value) for name, value in _parameters(session).items()},
                "num_players": session.num_players,
                "utility": [session.game.min_utility(), session.game.max_utility()],
                "players": player_names(session),
                "begins": max(session.positions[0].to_play, 0),
                "has_chance": session.information.has_chance,
            },
            "settings": {
                "side": session.side,
                "sides": [side for side in SIDES if session.num_players > 1 or side != "second"],
                "step": session.step,
                "steps": session.analyst.checkpoints.steps(),
                "simulations": session.num_simulations,
                "max_simulations": MAX_SIMULATIONS,
                "dynamics": session.analyst.builder.config.search.dynamics,
                "seconds": session.seconds,
                "strength": session.strength,
                "strengths": list(STRENGTHS),
            },
            "headline": headline(session),
            "ending": ending(session),
            "turn": _turn(session),
            "can_undo": session.has_move_to_undo,
            "can_restore": session.can_restore,
            "has_secrets": session.has_secrets,
            "to_play": newest.to_play,
            "returns": returns_of(newest.state) if newest.is_over else None,
            "shown": place,
            "is_newest": shown is newest,
            "board": board.as_dict(),
            "picture": None if board.picture is None else png_url(board.picture),
            "last_cells": session.visible_move(place - 1).cells if place else [],
            "winning_cells": winners_cells(session) if shown is newest else [],
            "legal": [
                asdict(move) | {"warning": move_warning(shown.state, move.action)}
                for move in session.legal_moves(shown)
            ],
            "moves": _moves(session),
            "values": _values(session),
            "unsearched": sum(
                position.analysis is None and not position.is_over and session.may_analyse(position)
                for position in session.positions
            ),
            "analysis": _analysis(session, place),
        }


def _parameters(session: Session) -> dict[str, Any]:
    """Returns those that the run has set."""
    config = session.config
    return (
        config.parameters if isinstance(config, OpenSpielConfig) else session.game.get_parameters()
    )


def _turn(session: Session) -> str:
    if session.position.is_over:
        return "over"
    return "person" if session.is_persons_turn else "agent"


def _moves(session: Session) -> list[dict[str, Any]]:
    moves = map(session.visible_move, range(len(session.moves)))
    return [
        {
            "ply": ply,
            "player": move.player,
            "action": move.action,
            "name": move.name,
            "label": move.label,
            "by_agent": move.is_agents,
            "reward": move.reward,
            "loss": loss,
            "mark": mark_of(session, loss),
        }
        for ply, (move, loss) in enumerate(zip(moves, losses(session), strict=True))
    ]


def _values(session: Session) -> list[dict[str, Any]]:
    """Return each position's value for player 0; for a terminal position, the total return."""
    values = []
    for position in session.positions:
        value, source = value_of(session, position)
        if source == "result":
            value = float(returns_of(position.state)[0])
        values.append({"value": value, "source": source})
    return values


def _analysis(session: Session, ply: int) -> dict[str, Any] | None:
    position = session.positions[ply]
    analysis = position.analysis
    if analysis is None:
        return None
    return {
        **analysis.summary(),
        "ply": ply,
        "to_play": position.to_play,
        "best_action": analysis.best_action,
        "num_nodes": int((analysis.tree.visits > 0).sum()),
        "moves": root_moves(session, position),
    }
