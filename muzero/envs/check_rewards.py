"""Finds the usual mistakes in the rewards and turns of a two-player game, from a few random games.

Most of their symptoms also occur in some correct game, such as one that the last move loses, so
they are warnings. Only a symptom that an exchange of the players confirms is a problem.
"""

from collections.abc import Callable, Iterator
from contextlib import closing
from dataclasses import dataclass, field, replace
from itertools import count
from typing import NamedTuple

import numpy as np

from muzero.config.environments import EnvConfig, GymConfig
from muzero.envs.actions import ActionArray
from muzero.envs.base import BatchedEnv, TimeStep
from muzero.envs.probe_progress import count_moves
from muzero.envs.registry import make_env
from muzero.envs.task.declaration import declaration
from muzero.envs.task.description import VERIFIED

_MAX_MOVES = 3_000
_MAX_GAMES = 200
"""Enough to see a win of a player who wins 2 % of random games."""
_ENOUGH_RESULTS = 10
_NUM_EXCHANGES = 24
_ENOUGH_EXCHANGES = 1 / 3
"""Fraction of the games that must end alike with exchanged players. A move is left out of them."""
_ENOUGH_LAST_MOVES = 3
"""With fewer, an action may end the game whoever leads, as a second pass does."""
_IF_CORRECT = f'If the rewards are correct, declare metadata["muzero"]["{VERIFIED}"] = True'


class Findings(NamedTuple):
    """The results of `check_rewards`."""

    problem: str | None = None
    """Why training would teach a player to lose."""
    warnings: tuple[str, ...] = ()


@dataclass
class _Game:
    seed: int
    actions: list[ActionArray] = field(default_factory=list)
    movers: list[int] = field(default_factory=list)
    rewards: list[float] = field(default_factory=list)
    has_terminated: bool = False


def check_rewards(config: EnvConfig, may_step: Callable[[], bool] = lambda: True) -> Findings:
    """Plays until each player has won a game with the last move, which is soon in most games.

    Args:
        config: A game of two players.
        may_step: Called before each move, which is played only if it returns True.

    Raises:
        ValueError: The environment fails.
    """
    if declaration(config).get(VERIFIED):
        return Findings()
    config = replace(config, staggered=False)
    if isinstance(config, GymConfig):
        config = replace(config, vectorization="sync")

    with closing(make_env(config, 1)) as env:
        name = env.spec.name
        games = _random_games(env, may_step)
        warnings = list(_symptoms(games))
        if (winner := _only_winner(games)) is not None:
            symptom = (
                f"in {len(games)} random games, every reward was positive for a move of player "
                f"{winner} and negative for a move of player {1 - winner}"
            )
            fix = (
                f"step() must return the reward of the player who has just moved, not that of "
                f"player {winner}"
            )
            if _players_are_alike(env, games, may_step):
                return Findings(
                    f"{name}: {symptom}, even for the same winning moves, so the reward is not the "
                    f"mover's own: {fix}. {_IF_CORRECT}"
                )
            warnings.append(f"{symptom}. Unless that player always loses in random play, {fix}")
    return Findings(warnings=tuple(f"{name}: {each}. {_IF_CORRECT}" for each in warnings))


def _play(
    env: BatchedEnv,
    seed: int,
    choose: Callable[[TimeStep], ActionArray | None],
    may_step: Callable[[], bool],
) -> _Game:
    """Plays one game, until it ends or `choose` returns None."""
    game, now = _Game(seed), env.reset(seed)
    while (action := choose(now)) is not None and may_step():
        game.movers.append(int(now.to_play[0]))
        now = env.step(action)
        count_moves("whose rewards they are")
        game.actions.append(action)
        game.rewards.append(float(now.reward[0]))
        game.has_terminated = bool(now.terminated[0])
        if game.has_terminated or now.truncated[0]:
            break
    return game


def _random_games(env: BatchedEnv, may_step: Callable[[], bool]) -> list[_Game]:
    rng = np.random.default_rng(0)
    moves = count()

    def choose(now: TimeStep) -> ActionArray | None:
        return env.spec.actions.random_moves(now.legal, rng) if next(moves) < _MAX_MOVES else None

    games: list[_Game] = []
    winners: set[int] = set()
    while len(winners) < 2 and len(games) < _MAX_GAMES:
        game = _play(env, len(games), choose, may_step)
        if not game.actions:
            break
        games.append(game)
        if game.has_terminated and game.rewards[-1] > 0:
            winners.add(game.movers[-1])
    return games


def _symptoms(games: list[_Game]) -> Iterator[str]:
    movers = [mover for game in games for mover in game.movers]
    if len(movers) >= _ENOUGH_RESULTS and not any(movers):
        yield 'info["to_play"] was 0 in every position; it must name the player who moves next'

    ends = [(game.movers[-1], game.rewards[-1]) for game in games if game.has_terminated]
    decided = [(mover, reward) for mover, reward in ends if reward]
    if len(decided) >= _ENOUGH_RESULTS and all(reward < 0 for _, reward in decided):
        yield (
            f"the last move had a negative reward in all {len(decided)} random games that were "
            "decided. The reward of step() belongs to the player who has just moved; unless the "
            "last move loses in this game, change its sign"
        )

    rewarded = {mover for mover, _ in decided}
    num_unrewarded = sum(mover not in rewarded for mover, _ in ends)
    if len(rewarded) == 1 and num_unrewarded >= _ENOUGH_RESULTS:
        yield (
            f"only the last moves of player {min(rewarded)} had a reward, although the other "
            "player also ended games. Return the reward of whichever player has just moved"
        )


def _only_winner(games: list[_Game]) -> int | None:
    """Returns the player whom every reward favours, if the moves of both had rewards."""
    paid = [
        (mover, reward)
        for game in games
        for mover, reward in zip(game.movers, game.rewards, strict=True)
        if reward
    ]
    favoured = {mover if reward > 0 else 1 - mover for mover, reward in paid}
    are_both_paid = len({mover for mover, _ in paid}) == 2
    is_one_sided = len(paid) >= _ENOUGH_RESULTS and are_both_paid and len(favoured) == 1
    return min(favoured) if is_one_sided else None


def _players_are_alike(env: BatchedEnv, games: list[_Game], may_step: Callable[[], bool]) -> bool:
    """Returns whether the moves that end a game for the second player also do so for the first.

    A game is played again without its first move, so that the other player makes each move.
    """
    decided = [game for game in games if game.has_terminated and game.rewards[-1]]
    originals = [game for game in decided if game.movers[-1] != game.movers[0]][:_NUM_EXCHANGES]
    last_moves = []
    for game in originals:
        other = _play(env, game.seed, _following(env, game.actions[1:]), may_step)
        ends_alike = other.has_terminated and len(other.actions) == len(game.actions) - 1
        if ends_alike and other.rewards[-1] == -game.rewards[-1]:
            last_moves.append(game.actions[-1].tobytes())
    is_frequent = len(last_moves) >= _ENOUGH_EXCHANGES * len(originals)
    return is_frequent and len(set(last_moves)) >= _ENOUGH_LAST_MOVES


def _following(
    env: BatchedEnv, actions: list[ActionArray]
) -> Callable[[TimeStep], ActionArray | None]:
    """Returns a `choose` that plays `actions` while they are legal."""
    remaining = iter(actions)

    def choose(now: TimeStep) -> ActionArray | None:
        action = next(remaining, None)
        is_legal = action is not None and env.spec.actions.is_valid(now.legal, action).all()
        return action if is_legal else None

    return choose
