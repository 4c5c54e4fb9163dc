"""Validates recorded data in one pass, and measures what a run's settings depend on."""

from dataclasses import dataclass

import numpy as np

from muzero.data.dataset import Dataset
from muzero.data.episode import discounted_returns


@dataclass(slots=True)
class Summary:
    """Totals over all episodes. Rewards and returns are in the run's reward scale."""

    num_episodes: int = 0
    num_steps: int = 0
    """Positions that can be sampled."""
    num_stored: int = 0
    """Positions in the replay buffer, including context."""
    longest_segment: int = 0
    num_without_final_value: int = 0
    """Truncated episodes whose record has no value to bootstrap from."""
    total_reward: float = 0.0
    """Sum of all rewards, from the point of view of player 0."""
    largest_reward: float = 0.0
    """In absolute value."""
    largest_return: float = 0.0
    """Discounted, from any position, in absolute value."""


def summarize(dataset: Dataset, discount: float) -> Summary:
    """Reads all episodes. Raises ValueError as `Dataset.episodes` does."""
    summary = Summary()
    for episode in dataset.episodes("checking"):
        whole = episode.segment
        lengths = [len(segment) for segment in dataset.split(episode)]
        returns = discounted_returns(whole.reward, whole.turn, discount)
        summary.num_episodes += 1
        summary.num_steps += whole.count
        summary.num_stored += sum(lengths)
        summary.longest_segment = max(summary.longest_segment, *lengths)
        summary.num_without_final_value += episode.lacks_final_value
        summary.total_reward += float(np.where(whole.to_play, -whole.reward, whole.reward).sum())
        summary.largest_reward = max(summary.largest_reward, float(np.abs(whole.reward).max()))
        summary.largest_return = max(summary.largest_return, float(np.abs(returns).max()))
    return summary
