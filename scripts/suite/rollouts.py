"""The opponent `rollout:N` for games with compiled rules, and matches between their forms.

It is the algorithm of `muzero.evaluation.rollouts`, which steps the environment and would take
hours for these matches. Values are final returns of player 0.
"""

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from numba import njit

from muzero.evaluation.agent import Agent
from suite.own_games import DRAW, NOBODY, PLAYER, WINNER, Moves, State

UCT_C = 2.0


@njit
def uct_move(
    moves: Callable[[State], Moves],
    play: Callable[[State, int], None],
    root: State,
    num_moves: int,
    num_simulations: int,
    seed: int,
    solves: bool = True,
) -> int:
    """Returns a proved win, or else the most visited move that is not a proved loss."""
    np.random.seed(seed)
    children = np.zeros((num_simulations + 1, num_moves), np.int32)
    visits = np.zeros(num_simulations + 1)
    totals = np.zeros(num_simulations + 1)
    proved = np.full(num_simulations + 1, np.nan)
    for new in range(1, num_simulations + 1):
        state = root.copy()
        node = 0
        path = []
        while state[WINNER] == NOBODY and node != new and np.isnan(proved[node]):
            legal = moves(state)
            sign = 1 - 2 * state[PLAYER]
            path.append((node, sign, legal))
            below = children[node][legal]
            if below.all():
                mean = sign * totals[below] / visits[below]
                bound = mean + UCT_C * np.sqrt(np.log(visits[node]) / visits[below])
                move = legal[
                    np.where(np.isnan(proved[below]), bound, sign * proved[below]).argmax()
                ]
            else:
                move = np.random.choice(legal[below == 0])
                children[node, move] = new
            node = children[node, move]
            play(state, move)
        if solves and state[WINNER] != NOBODY:
            proved[node] = _result(state)

        value = proved[node]
        if np.isnan(value):
            while state[WINNER] == NOBODY:
                play(state, np.random.choice(moves(state)))
            value = _result(state)

        visits[node] += 1
        totals[node] += value
        for parent, sign, legal in path[::-1]:
            visits[parent] += 1
            totals[parent] += value
            known = sign * proved[children[parent][legal]]  # an untried move reads the root's NaN
            if (known == 1.0).any() or not np.isnan(known).any():
                proved[parent] = sign * np.nanmax(known)
        if not np.isnan(proved[0]):
            break

    sign = 1 - 2 * root[PLAYER]
    tried = np.flatnonzero(children[0])
    below = children[0][tried]
    certain = np.where(np.isnan(proved[below]), 0.0, sign * proved[below])
    most = num_simulations + 1.0
    return int(tried[(most * certain + visits[below] + sign * totals[below] / (2 * most)).argmax()])


@njit
def _result(state: State) -> float:
    return 0.0 if state[WINNER] == DRAW else 1.0 - 2.0 * state[WINNER]


def _env_at(position: Any) -> Any:
    return position.get_game().row_at(position.node).env.unwrapped


def _action_of(env: Any, move: int) -> int:
    return int(next(action for action, own in env.legal.items() if own == move))


class CompiledRollouts:
    """Plays like `rollout:N`."""

    num_frames = 1

    def __init__(self, num_simulations: int) -> None:
        self.num_simulations = num_simulations

    def select(self, states: Sequence[Any], seeds: Sequence[int]) -> list[int]:
        """Returns one action for each position of a `suite.own_games.Game`."""
        actions = []
        for position, seed in zip(states, seeds, strict=True):
            env = _env_at(position)
            own_seed = (seed + position.move_number()) % 2**32
            rules = env.moves, env.play, env.state, env.num_moves
            actions.append(_action_of(env, uct_move(*rules, self.num_simulations, own_seed)))
        return actions


class OtherForm:
    """Lets an agent play a form of its game that it was not trained on."""

    def __init__(self, agent: Agent) -> None:
        assert agent.env_config is not None
        self.num_frames = agent.env_config.num_stacked_frames
        self._agent = agent
        self._env: Any = agent.make_env().unwrapped

    def select(self, states: Sequence[Any], seeds: Sequence[int]) -> list[int]:
        """Returns one action for each position of a `suite.own_games.Game`."""
        if not states:
            return []
        observations = []
        players = []
        masks = []
        moves = []
        for position in states:
            shown = [self._env.show(_env_at(x).state) for x in position.recent(self.num_frames)]
            frames, infos = zip(*shown, strict=True)
            observations.append(np.stack(frames) if self.num_frames > 1 else frames[0])
            players.append([info["to_play"] for info in infos])
            masks.append(infos[-1]["action_mask"])
            moves.append(self._env.legal)

        chosen = self._agent.act(observations, np.array(masks), to_play=players)
        played = zip(states, moves, chosen.tolist(), strict=True)
        return [_action_of(_env_at(position), own[action]) for position, own, action in played]
