"""Splits episodes into segments without changing any target, and validates segments."""

import numpy as np

from muzero.envs.base import EnvSpec
from muzero.replay.episode import COLUMNS, Segment


def tail_length(num_unroll_steps: int, td_steps: int) -> int:
    """Return the number of context positions needed after the last sampled one.

    The last unroll step is `num_unroll_steps` later, and its return bootstraps another `td_steps`
    later. A segment has fewer only if its episode ends first.
    """
    return num_unroll_steps + td_steps


def head_length(num_stacked_frames: int) -> int:
    """Return the number of context positions needed before the first sampled one.

    A segment has fewer only at the start of its episode.
    """
    return num_stacked_frames - 1


def ends_episode(segment: Segment) -> bool:
    """Return whether the segment ends with a terminal move or a truncated episode's last state."""
    return bool(segment.turn[-1] == 0 or not segment.has_action[-1])


def cut(episode: Segment, start: int, stop: int, *, head: int, tail: int) -> Segment:
    """Return the segment that samples positions `[start, stop)` of `episode`.

    It includes up to `head` positions before and `tail` positions after them. Its arrays are views
    of the episode's.

    Raises:
        ValueError: If the range is empty or outside the episode's sampled positions.
    """
    if not episode.first <= start < stop <= episode.first + episode.count:
        raise ValueError(
            f"positions [{start}, {stop}) are not among the sampled ones "
            f"[{episode.first}, {episode.first + episode.count}) of the episode"
        )
    begin, end = max(0, start - head), min(len(episode), stop + tail)
    columns = {name: getattr(episode, name)[begin:end] for name in COLUMNS}
    return Segment(
        **columns,
        first=start - begin,
        count=stop - start,
        starts_episode=episode.starts_episode and begin == 0,
    )


def check_segment(
    segment: Segment, spec: EnvSpec, *, head: int, tail: int, stored_width: int | None = None
) -> None:
    """Raise ValueError if `segment` is inconsistent, does not match `spec` or lacks context.

    Args:
        stored_width: That of the buffer's `PolicyFormat`, which the policies may have.
    """
    length, num_actions, form = len(segment), spec.num_actions, spec.actions
    shapes = {
        "frame": (length, *spec.frame_shape),
        "legal": (length, num_actions),
        "action": (length, *form.shape),
        "policy": (length, form.target_size(num_actions)),
        "info": (length, spec.info_size),
    }
    if stored_width and segment.policy.shape == (length, stored_width):
        shapes["policy"] = segment.policy.shape
    for name in COLUMNS:
        shape, expected = getattr(segment, name).shape, shapes.get(name, (length,))
        if shape != expected:
            raise ValueError(f"{name} of a segment has shape {shape}, expected {expected}")
    if segment.frame.dtype != spec.frame_dtype:
        raise ValueError(
            f"frames of a segment are {segment.frame.dtype}, expected {spec.frame_dtype} "
            f"as declared by {spec.name}"
        )
    for name in ("reward", "root_value", "policy", "behaviour"):
        if not np.isfinite(getattr(segment, name)).all():
            raise ValueError(f"{name} of a segment of {spec.name} contains NaN or infinite values")
    if (np.abs(segment.turn) > 1).any():
        raise ValueError("a segment must have turns -1, 0 or 1")
    last = segment.first + segment.count - 1
    if segment.first < 0 or segment.count < 1 or last >= length:
        raise ValueError(
            f"a segment of {length} positions cannot have the sampled positions "
            f"[{segment.first}, {segment.first + segment.count})"
        )
    action = segment.action
    if not segment.has_action.all():
        if last == length - 1 or not segment.has_action[:-1].all():
            raise ValueError(
                "only the last position of a segment may be without action, and it is never sampled"
            )
        if segment.has_policy[-1]:
            raise ValueError("a position of a segment without action cannot have a policy target")
        action = action[:-1]
    if not form.holds(action, num_actions):
        raise ValueError(f"a segment's actions must be {form.range_of(num_actions)}")
    if not ends_episode(segment) and length - 1 - last < tail:
        raise ValueError(
            f"a segment that does not end its episode has {length - 1 - last} positions after the "
            f"last sampled one, expected at least {tail} (num_unroll_steps + td_steps)"
        )
    if not segment.starts_episode and segment.first < head:
        raise ValueError(
            f"a segment from the middle of an episode has {segment.first} positions before the "
            f"first sampled one, expected at least {head} (num_stacked_frames - 1)"
        )
