"""Evaluation on a `BatchedEnv`: single-player episodes, and games against a random opponent.

Each of the `B` environments plays a fixed number of episodes, so short episodes are not
over-represented. An environment that has finished its episodes is no longer searched.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from muzero.envs.base import BatchedEnv, EnvSpec, PausableEnv, SolvableEnv, TimeStep
from muzero.envs.stacking import FrameStack
from muzero.envs.states import states_of
from muzero.evaluation.agent import Agent, BatchedAgent
from muzero.evaluation.aggregate import iqm, stratified_interval
from muzero.evaluation.patience import UNLIMITED, Patience
from muzero.evaluation.progress import note_games
from muzero.evaluation.statistics import first_of_each, result_of, tally

_OPPONENT_STREAM, _BOOTSTRAP_STREAM = 5, 6
_NUM_RESAMPLES = 2_000


def evaluate_episodes(
    env: BatchedEnv,
    agent: BatchedAgent,
    *,
    episodes: int,
    seed: int,
    first: list[Any] | None = None,
    patience: Patience = UNLIMITED,
) -> dict[str, Any]:
    """Play episodes of a single-agent environment and report its raw scores.

    Episode `k * B + i` is the `k`-th episode of environment `i`, and the scores are in that order.
    With `B = episodes`, every episode is the first of its environment, so it depends only on the
    seed and its own index.

    Args:
        env: The environments to play in.
        agent: The agent to evaluate.
        episodes: Total number of episodes.
        seed: Seed for the environments and the bootstrap interval.
        first: If given, the actions of episode 0 are appended to this list.
        patience: Truncates episodes that neither end nor earn a positive reward. They are charged
            their recent cost per step up to the step limit, so that stopping early gains nothing.

    Returns:
        The scores and their summary statistics, as JSON types.
    """
    if env.spec.num_players != 1:
        raise ValueError(
            f"{env.spec.name} has {env.spec.num_players} players, but evaluate_episodes needs a "
            "single-player environment; use evaluate_versus_random"
        )
    played = _play(env, agent, episodes, seed, patience)
    if first is not None:
        first += played[0].actions
    scores = np.array([episode.scores[0] for episode in played])
    interval = stratified_interval(
        [scores],
        iqm,
        np.random.default_rng([seed, _BOOTSTRAP_STREAM]),
        num_resamples=_NUM_RESAMPLES,
    )
    # Some environments only mention success when there is one.
    successes = np.array([episode.success for episode in played])
    is_known = not np.isnan(successes).all()
    return {
        "episodes": episodes,
        "mean": float(scores.mean()),
        "std": float(scores.std()),
        "min": float(scores.min()),
        "max": float(scores.max()),
        "iqm": float(iqm([scores])),
        "iqm_interval": [float(end) for end in interval],
        "length_mean": float(np.mean([len(episode.actions) for episode in played])),
        "truncated": sum(episode.truncated for episode in played),
        "at_step_limit": _at_step_limit(env, played),
        "scores": scores.tolist(),
        **({"success_rate": float(np.mean(successes == 1.0))} if is_known else {}),
        **patience.take(),
    }


def evaluate_versus_random(
    env: BatchedEnv, agent: BatchedAgent, *, games: int, seed: int, patience: Patience = UNLIMITED
) -> dict[str, Any]:
    """Play `games` two-player games against a random opponent, alternating the agent's seat.

    A truncated game is decided by the scores so far, if they differ, and counted in `cut_games`.
    Duplicate games (same moves and same seats) count once, as in `MatchResult.summary`.
    """
    if env.spec.num_players != 2:
        raise ValueError(
            f"{env.spec.name} has {env.spec.num_players} player, but evaluate_versus_random needs "
            "two; use evaluate_episodes"
        )
    played = _play(env, agent, games, seed, patience)
    every = [(number % 2, game) for number, game in enumerate(played)]
    # Use bytes as keys, since an action may be a vector.
    keys = [(seat, np.array(episode.actions).tobytes()) for seat, episode in every]
    results = first_of_each(every, keys)
    outcomes = [
        (seat, result_of(episode.scores[seat] - episode.scores[1 - seat], episode.truncated))
        for seat, episode in results
    ]
    return {
        "opponent": "random",
        **tally([score for _, score in outcomes]),
        "as_first": tally([score for seat, score in outcomes if seat == 0]),
        "as_second": tally([score for seat, score in outcomes if seat == 1]),
        "games_played": games,
        "duplicate_games": games - len(results),
        "cut_games": sum(episode.truncated for _, episode in results),
        "at_step_limit": _at_step_limit(env, [episode for _, episode in results]),
        **patience.take(),
    }


def _at_step_limit(env: BatchedEnv, episodes: Sequence["_Episode"]) -> int:
    """Count the episodes that were truncated at the step limit of `env.spec`."""
    limit = env.spec.max_episode_steps
    return sum(episode.truncated and len(episode.actions) == limit for episode in episodes)


@dataclass(slots=True)
class _Episode:
    actions: list[Any] = field(default_factory=list)
    scores: list[float] = field(default_factory=lambda: [0.0, 0.0])
    """Total score of each seat's own moves."""
    truncated: bool = False
    success: float = np.nan
    rewards: list[float] = field(default_factory=list)
    last_reward: int = 0
    """The latest move that earned a positive reward."""


def _play(
    env: BatchedEnv, agent: BatchedAgent, count: int, seed: int, patience: Patience
) -> list[_Episode]:
    """Play `count` episodes. With two players, the agent has seat `number % 2` against random."""
    if count < 1:
        raise ValueError(f"evaluation.games={count} must be at least 1")
    episodes = [_Episode() for _ in range(count)]
    numbers = np.arange(env.batch_size)  # index of the episode that each environment is playing
    stack = FrameStack(env.spec, env.batch_size)
    pause = env.pause_games if isinstance(env, PausableEnv) else None

    def begin(seed: int) -> TimeStep:
        step = env.reset(seed)
        if isinstance(agent, Agent):
            agent.reset()
        stack.reset_rows(np.ones(env.batch_size, np.bool_), step.frame)
        return step

    step = begin(seed)
    last_end = 0
    while active := [
        (row, number) for row, number in enumerate(numbers.tolist()) if number < count
    ]:
        running = [episodes[number] for _, number in active]
        moves = min(len(episode.actions) for episode in running)
        num_left = sum(len(range(number, count, env.batch_size)) for _, number in active)
        note_games(count - num_left, count, moves)
        last_event = max(last_end, *(episode.last_reward for episode in running))
        if patience.gives_up(len(running), moves, last_event):
            for episode in running:
                _give_up(episode, env.spec)
            numbers += env.batch_size
            if numbers.min() < count:
                step = begin(seed + int(numbers.sum()))
            continue

        if pause is not None and len(active) < env.batch_size:
            pause(numbers >= count)
        # Finished environments that are not paused play any legal move.
        actions = env.spec.actions.first_legal(step.legal)
        searched, playing = [], step.playing
        active = [(row, number) for row, number in active if playing[row]]
        for row, number in active:
            if env.spec.num_players == 1 or step.to_play[row] == number % 2:
                searched.append(row)
            else:
                num_moves = len(episodes[number].actions)
                rng = np.random.default_rng([seed, number, num_moves, _OPPONENT_STREAM])
                actions[row] = env.spec.actions.random_move(step.legal[row], rng)
        if searched:
            positions = stack.observation[searched], step.legal[searched], states_of(env, searched)
            if isinstance(agent, Agent):
                actions[searched] = agent.act(*positions, episodes=numbers[searched].tolist())
            else:
                actions[searched] = agent.act(*positions)
        movers = step.to_play
        step = env.step(actions)
        ended = step.terminated | step.truncated
        for row, number in active:
            episode = episodes[number]
            episode.actions.append(actions[row].tolist())
            episode.scores[movers[row]] += float(step.score[row])
            episode.truncated = bool(step.truncated[row])
            episode.rewards.append(float(step.score[row]))
            if step.score[row] > 0:
                episode.last_reward = len(episode.actions)
            if ended[row]:
                last_end = max(last_end, len(episode.actions))
        if ended.any() and isinstance(env, SolvableEnv):
            successes = env.successes()
            for row, number in active:
                episodes[number].success = successes[row]
        numbers[ended & playing] += env.batch_size
        stack.push(step.frame)
        stack.reset_rows(ended, step.frame)
    return episodes


def _give_up(episode: _Episode, spec: EnvSpec) -> None:
    """Truncates an episode. A single player pays the cost of its second half up to the limit."""
    episode.truncated = True
    moves = len(episode.rewards)
    if spec.num_players == 1 and spec.max_episode_steps is not None:
        cost = float(np.mean(episode.rewards[moves // 2 :]))
        episode.scores[0] += cost * (spec.max_episode_steps - moves)
