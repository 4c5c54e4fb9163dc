"""Follows regions from one screen to the next, and finds the scroll and the avatar among them.

Shapes: `n` regions.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled
from muzero.layouts.sprites.regions import MOST_REGIONS, Regions
from muzero.layouts.sprites.table import SCREEN_UNITS, FloatArray

FASTEST = 32.0
FASTEST_FLICKER = 12.0
"""Most distance between the sightings of a region in consecutive steps, and within a step."""
FASTEST_START = 7.0
"""Lower after a rest, so that a covered pellet is not mistaken for its uncovered neighbor."""
NEW_ACTIVITY = 3
RESIZE_ACTIVITY = 8
MOVE_ACTIVITY = 10
MOST_ACTIVITY = 60
"""Steps for which a region counts as moving: when new, when resized, per move, and at most."""
MOST_MISSED = 2
"""Steps for which a moving region that has vanished keeps its course, since it may flicker."""
LEAST_SCENERY = 5
SCENERY_SPACING = 16.0
"""The screen scrolls if that many regions, this far apart, move alike across a third of it."""
UNLIKE_AVATAR = 40.0
"""Squared standard deviations from its usual box at which a region is not the avatar."""
RECOLOURED = 8.0
"""Most distance from the avatar's last box at which a region of another colour replaces it."""


@compiled(inline="always")
def _distance(region: Any, earlier: Any) -> float:
    # Half of the velocity suits both a region that continues and one that stops or turns.
    moved = abs(region.x - earlier.x - earlier.vx / 2) + abs(region.y - earlier.y - earlier.vy / 2)
    resized = abs(region.width - earlier.width) + abs(region.height - earlier.height)
    return float(moved + resized / 2)


@compiled()
def _match(
    regions: Regions, earlier: Regions, limit: float, limit_at_rest: float
) -> npt.NDArray[np.int64]:
    """Pairs regions of one colour, the nearest first. Returns `[n]` indices of `earlier`, or -1."""
    matches = np.full(len(regions), -1)
    is_free = np.ones(len(earlier), np.bool_)

    # Most regions are at rest and keep their order, so this pass is nearly linear.
    other = 0
    for index, region in enumerate(regions):
        for _ in range(len(earlier)):
            other = other + 1 if other + 1 < len(earlier) else 0
            is_candidate = is_free[other] and earlier[other].colour == region.colour
            if is_candidate and _distance(region, earlier[other]) == 0.0:
                matches[index] = other
                is_free[other] = False
                break

    pairs = []
    remaining = np.flatnonzero(is_free)
    for new in np.flatnonzero(matches < 0):
        for old in remaining:
            distance = _distance(regions[new], earlier[old])
            is_near = distance < (limit if earlier[old].activity else limit_at_rest)
            if is_near and earlier[old].colour == regions[new].colour:
                pairs.append((distance, new, old))
    for _, new, old in sorted(pairs):
        if matches[new] < 0 and is_free[old]:
            matches[new] = old
            is_free[old] = False
    return matches


@compiled()
def _appended(regions: Regions, more: Regions, is_kept: npt.NDArray[np.bool_]) -> Regions:
    joined = np.empty(len(regions) + is_kept.sum(), regions.dtype)
    for index, region in enumerate(regions):
        joined[index] = region
    for index, other in enumerate(np.flatnonzero(is_kept)):
        joined[len(regions) + index] = more[other]
    return joined[: 2 * MOST_REGIONS]


@compiled()
def with_flickering(regions: Regions, earlier: Regions) -> Regions:
    """Adds the regions that only an earlier screen of the same step shows."""
    return _appended(
        regions, earlier, _match(earlier, regions, FASTEST_FLICKER, FASTEST_FLICKER) < 0
    )


@compiled()
def track(regions: Regions, before: Regions) -> Regions:
    """Returns the regions with their motion since `before`, and those that may only be hidden."""
    is_hidden = np.array(
        [x.activity > 2 * MOVE_ACTIVITY and x.missed < MOST_MISSED for x in before]
    )
    for index, other in enumerate(_match(regions, before, FASTEST, FASTEST_START)):
        region = regions[index]
        region.activity = NEW_ACTIVITY
        if other >= 0:
            earlier = before[other]
            is_hidden[other] = False
            steps = earlier.missed + 1
            region.vx = (region.x - earlier.x + earlier.missed * earlier.vx) / steps
            region.vy = (region.y - earlier.y + earlier.missed * earlier.vy) / steps
            region.activity = _activity(region, earlier)
            region.alone = earlier.alone
            region.row = earlier.row

    tracked = _appended(regions, before, is_hidden)
    for region in tracked[len(regions) :]:
        region.x += region.vx
        region.y += region.vy
        region.missed += 1
    return tracked


@compiled()
def _activity(region: Any, earlier: Any) -> int:
    # If only one edge moves, something may just have covered a part of it.
    shift_x = abs(region.vx) - abs(region.width - earlier.width) / 2
    shift_y = abs(region.vy) - abs(region.height - earlier.height) / 2
    if max(shift_x, shift_y) > 0.01:
        return int(min(earlier.activity + MOVE_ACTIVITY, MOST_ACTIVITY))
    return int(max(earlier.activity - 1, RESIZE_ACTIVITY if region.vx or region.vy else 0))


@compiled()
def find_scroll(regions: Regions) -> tuple[float, float]:
    """Returns the velocity that a third of the moving regions share, if they are far apart."""
    is_moving = np.array([(x.vx != 0.0 or x.vy != 0.0) and x.missed == 0 for x in regions])
    indices = np.flatnonzero(is_moving)
    for position, index in enumerate(indices):  # the parts of one sprite count once
        region = regions[index]
        for earlier in indices[:position]:
            gap = max(abs(region.x - regions[earlier].x), abs(region.y - regions[earlier].y))
            if is_moving[earlier] and gap < SCENERY_SPACING:
                is_moving[index] = False
    moving = _appended(regions[:0], regions, is_moving)

    most = max(LEAST_SCENERY, len(moving) // 3) - 1
    scroll = 0.0, 0.0
    for region in moving:
        count = 0
        extent = 0.0
        for other in moving:
            if other.vx == region.vx and other.vy == region.vy:
                count += 1
                extent = max(extent, abs(other.x - region.x), abs(other.y - region.y))
        if count > most and extent > SCREEN_UNITS / 3:
            most = count
            scroll = np.float64(region.vx), np.float64(region.vy)
    return scroll


@compiled()
def follow_avatar(regions: Regions, colour: int, box: FloatArray, avatar: Regions) -> int:
    """Updates `avatar` `[1]`, and returns its index in `regions`, or -1 if it is not visible.

    Args:
        box: See `Sprites.avatar_box`.
    """
    last = avatar[0]
    found = -1
    lowest = UNLIKE_AVATAR
    for index, region in enumerate(regions):
        if region.missed or colour < 0:
            continue
        distance = _distance(region, last)
        is_recoloured = distance < RECOLOURED and (
            region.activity == NEW_ACTIVITY or region.colour == last.colour
        )
        if region.colour != colour and not is_recoloured:
            continue
        place = ((region.x - box[0, 0]) / box[1, 0]) ** 2
        place += ((region.y - box[0, 1]) / box[1, 1]) ** 2
        size = ((region.width - box[0, 2]) / box[1, 2]) ** 2
        size += ((region.height - box[0, 3]) / box[1, 3]) ** 2
        # A skilled player gets to places that random play never reached.
        if distance < FASTEST / 2 and region.activity:
            place = min(place, 2.0)
        # Jumps, rest and another colour all count against it. A spare life rests far away.
        cost = min(place, 25.0) + size + min(distance / 8, 3.0) + 4.0 * (region.activity == 0)
        cost += 12.0 * (region.colour != colour) + 12.0 * (place > 25.0 and region.activity == 0)
        if cost < lowest:
            found = index
            lowest = cost

    if found >= 0:
        avatar[0] = regions[found]
    else:
        last.vx = 0.0
        last.vy = 0.0
        last.missed = 1
    return found
