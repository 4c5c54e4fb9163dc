"""Game analysis: blunders, predicted versus played lines, and the search tree.

All values of a line are from the perspective of the player to move where the line starts. Values
over the whole game are from the perspective of player 0.
"""

import math
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from typing import Any

import numpy as np

from mcts.base import ROOT_INDEX
from muzero.envs.open_spiel.returns import returns_of
from muzero.envs.states import State
from muzero.evaluation.saved_tree import SavedTree
from muzero.play.analysis import Analysis
from muzero.play.analyst import MAX_UNROLL
from muzero.play.errors import RequestError, secret_error
from muzero.play.position import Position
from muzero.play.session import Session

BLUNDER, MISTAKE = 0.4, 0.2
"""Thresholds on the value lost by a move, as a fraction of half the range of game results."""
MAX_LINE = 12
MAX_LINES = 24


def value_of(session: Session, position: Position) -> tuple[float | None, str]:
    """Return the value of a position for player 0, and its source.

    The source is `search` (Q-value of the best move), `network`, `result` (the game is over, so the
    value is 0), `hidden` (the value would reveal hidden information) or `none`.
    """
    if position.is_over:
        return 0.0, "result"
    if not session.may_analyse(position):
        return None, "hidden"
    sign = -1.0 if position.to_play == 1 else 1.0
    if position.analysis is not None:
        return sign * position.analysis.value, "search"
    if position.network_value is not None:
        return sign * position.network_value, "network"
    return None, "none"


def losses(session: Session) -> list[float | None]:
    """Return the value that each move lost, from the perspective of the player who moved.

    An entry is None unless the positions before and after the move were both searched. The final
    position of a finished game needs no search.
    """
    found: list[float | None] = []
    for ply, move in enumerate(session.moves):
        before, after = session.positions[ply], session.positions[ply + 1]
        value, source = value_of(session, after)
        if before.analysis is None or value is None or source == "network":
            found.append(None)
            continue
        own = value if move.player == 0 else -value
        gained = move.reward + session.analyst.discount * own
        found.append(before.analysis.value - gained)
    return found


def mark_of(session: Session, loss: float | None) -> str:
    """Classify a loss of value as `blunder`, `mistake` or an empty string."""
    low, high = session.game.min_utility(), session.game.max_utility()
    most = (high - low) / 2
    if loss is None or not math.isfinite(most) or most <= 0:
        return ""
    share = loss / most
    return "blunder" if share >= BLUNDER else "mistake" if share >= MISTAKE else ""


def root_moves(session: Session, position: Position) -> list[dict[str, Any]]:
    """Return the root moves, best first, each with its principal variation if it was visited."""
    analysis = position.analysis
    if analysis is None:
        return []
    nodes = {int(analysis.tree.action[node]): node for node in analysis.tree.children(ROOT_INDEX)}
    moves = [
        asdict(move) | analysis.numbers_of(move.action) for move in session.legal_moves(position)
    ]
    moves.sort(key=lambda move: (not move["best"], -move["visits"], -move["prior"]))
    for move in moves[:MAX_LINES]:
        node = nodes.get(move["action"])
        if node is not None:
            line = analysis.tree.line(node, MAX_LINE)
            move["line"] = imagined_line(session, position, analysis, line)
    return moves


def imagined_line(
    session: Session, position: Position, analysis: Analysis, nodes: Sequence[int]
) -> list[dict[str, Any]]:
    """Convert a path of tree nodes to steps with predictions and a `_Followed.status`.

    `q`, `reward`, `value` (from the search) and `network_value` are from the perspective of the
    player to move at `position`.
    """
    tree, steps, sign = analysis.tree, [], 1.0
    line = _follow_all(session, position.state, tree, nodes)
    for node, followed in zip(nodes, line, strict=True):
        steps.append(_node_json(tree, node, followed) | _for_root(tree, node, sign))
        sign *= float(np.sign(tree.discount[node]))
    return steps


def _for_root(tree: SavedTree, node: int, sign: float) -> dict[str, float]:
    """Return a node's figures for the player at the root. `sign` is -1 if the other one moved."""
    after = sign * float(np.sign(tree.discount[node]))
    return {
        "q": sign * float(tree.q[node]),
        "reward": sign * float(tree.reward[node]),
        "value": after * float(tree.value[node]),
        "network_value": after * float(tree.network_value[node]),
    }


def tree_children(session: Session, version: int, ply: int, node: int) -> dict[str, Any]:
    """Return the children of a node in a position's search tree.

    Each child's `for_root` has its Q-value, reward and values from the perspective of the player to
    move at the root. Raises RequestError if the position was not searched or the node does not
    exist.
    """
    with session.lock:
        session.check_version(version)
        position = session.position_at(ply)
        if position.analysis is None:
            raise RequestError("unknown", f"the position after {ply} moves was not searched")
        tree = position.analysis.tree
        if not 0 <= node < len(tree.parent) or (node != ROOT_INDEX and tree.parent[node] < 0):
            raise RequestError("unknown", f"node={node}: the tree has no such node")
        above = _follow_all(session, position.state, tree, tree.path(node))
        state = above[-1].state if above else position.state
        sign = float(np.sign(tree.discount[tree.path(node)]).prod())
        children = [
            _node_json(tree, child, _follow(session, state, tree, child))
            | {"q": float(tree.q[child]), "num_children": int((tree.parent == child).sum())}
            | {"for_root": _for_root(tree, child, sign)}
            for child in tree.children(node)
        ]
    return {"ply": ply, "node": node, "children": children}


def _node_json(tree: SavedTree, node: int, followed: "_Followed") -> dict[str, Any]:
    """Return a node as JSON. `reward` is for the mover; values are for the next player to move."""
    return {
        "node": node,
        "action": int(tree.action[node]),
        "name": followed.name or f"#{tree.action[node]}",
        "label": followed.label,
        "status": followed.status,
        "cells": followed.cells,
        "visits": int(tree.visits[node]),
        "prior": float(tree.prior[node]),
        "reward": float(tree.reward[node]),
        "value": float(tree.value[node]),
        "network_value": float(tree.network_value[node]),
    }


def compare_lines(session: Session, version: int, ply: int) -> dict[str, Any]:
    """Compare the model's predictions from the position after `ply` moves with the real game.

    The result has two lists of steps:

    - `imagined`: the principal variation, if the position was searched.
    - `played`: the moves of the game, unrolled open-loop by the model.

    In both, `network_value` and `reward` are the model's predictions. `real_value` is the network's
    value of the position that the rules lead to, `real_reward` is the true reward, and `drift` is
    `network_value - real_value`. These three are null from an illegal move onward.

    All values are from the perspective of the player to move after `ply` moves. A finished game has
    the value 0.
    """
    with session.lock:
        session.check_version(version)
        position = session.position_at(ply)
        if position.is_over:
            raise RequestError("game_over", "the game is over at this position")
        if session.has_secrets:
            raise secret_error("the comparison with the real game")
        analysis, step = position.analysis, session.step
        moves = session.moves[ply : ply + MAX_UNROLL]
        reached = [after.state for after in session.positions[ply + 1 : ply + 1 + MAX_UNROLL]]
        imagined: list[dict[str, Any]] = []
        states: list[State] = []
        if analysis is not None and (below := analysis.tree.children(ROOT_INDEX)):
            line = analysis.tree.line(below[0], MAX_LINE)
            imagined = imagined_line(session, position, analysis, line)
            for followed in _follow_all(session, position.state, analysis.tree, line):
                if followed.state is None or followed.state.is_chance_node():
                    break
                states.append(followed.state)
    for entry in imagined:
        entry["real_value"] = entry["real_reward"] = entry["drift"] = None
    _compare(session, position, imagined, states, step)
    predictions = session.analyst.unroll(position.state, moves, step)
    played, sign = [], 1.0
    for move, prediction in zip(moves, predictions, strict=True):
        reward = sign * prediction.reward
        sign *= float(np.sign(prediction.discount))
        played.append(
            {
                "action": move.action,
                "name": move.name,
                "label": move.label,
                "cells": move.cells,
                "by_agent": move.is_agents,
                "reward": reward,
                "network_value": sign * prediction.value,
            }
        )
    _compare(session, position, played, reached, step)
    return {"ply": ply, "to_play": position.to_play, "imagined": imagined, "played": played}


def _compare(
    session: Session,
    position: Position,
    entries: list[dict[str, Any]],
    states: Sequence[State],
    step: int,
) -> None:
    """Add the real value, real reward and drift to each entry that has a real state."""
    ongoing = [state for state in states if not state.is_terminal()]
    values = iter(session.analyst.values(ongoing, step))
    player, before = position.to_play, position.state
    for entry, state in zip(entries, states, strict=False):
        if state.is_terminal():
            value = 0.0
        else:
            value = next(values) * (1.0 if state.current_player() == player else -1.0)
        entry["real_value"] = value
        entry["real_reward"] = float(returns_of(state)[player] - returns_of(before)[player])
        entry["drift"] = entry["network_value"] - value
        before = state


@dataclass(frozen=True, slots=True)
class _Followed:
    """Result of applying an action from the search tree under the real rules."""

    status: str
    """One of `legal`, `impossible`, `over` or `unknown`.

    `impossible` is an illegal move, `over` a move after the end of the game, and `unknown` a move
    after an illegal move, a chance event, or a move whose result is hidden.
    """
    state: State | None
    """The resulting state: None if unknown, and the terminal state after the end of the game."""
    label: str
    """Name of the move on the displayed board."""
    name: str = ""
    cells: Sequence[int] = ()


def _follow_all(
    session: Session, state: State, tree: SavedTree, nodes: Sequence[int]
) -> list[_Followed]:
    """Apply a path of tree nodes in order, starting from `state`."""
    line: list[_Followed] = []
    for node in nodes:
        line.append(_follow(session, line[-1].state if line else state, tree, node))
    return line


def _follow(session: Session, state: State | None, tree: SavedTree, node: int) -> _Followed:
    """Apply a node's action to `state`. A chance code is labelled but not applied as a move."""
    action = int(tree.action[node])
    if tree.is_outcome[node]:
        # If the rules have no chance event here (within a backgammon double, for example), the
        # position is unchanged.
        after = None if state is None or state.is_chance_node() else state
        is_over = after is not None and after.is_terminal()
        return _Followed("over" if is_over else "unknown", after, f"#{action}")
    label = session.reader.label(session.positions[0].board, action)
    if state is None or state.is_chance_node():
        return _Followed("unknown", None, label)
    if state.is_terminal():
        return _Followed("over", state, label)
    if action not in state.legal_actions():
        return _Followed("impossible", None, label)
    move = session.named(state, session.reader.read(state), action)
    after = None if session.has_secrets else state.child(action)
    return _Followed("legal", after, move.label, move.name, move.cells)
