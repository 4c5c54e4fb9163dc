"""Turns a game's final ownership (`env.ownership`) into a target for each of its positions."""

from dataclasses import replace

import numpy as np

from muzero.replay.episode import TURN_TERMINAL, Segment


def with_final_ownership(segment: Segment) -> Segment:
    """Returns the segment with the `info` of its last move at all moves, in each mover's view.

    A segment that does not end with a terminal move is returned as it is, with unknown entries.
    """
    if segment.turn[-1] != TURN_TERMINAL or not segment.has_action[-1]:
        return segment
    is_last_mover = segment.to_play[:, None] == segment.to_play[-1]
    return replace(segment, info=np.where(is_last_mover, segment.info[-1], -segment.info[-1]))
