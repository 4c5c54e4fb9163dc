"""Groups tracked regions into sprites, and lists those that are nearest to the avatar.

Shapes: `n` regions.
"""

from typing import Any

import numpy as np
import numpy.typing as npt

from mcts.jit import compiled
from muzero.layouts.sprites import table
from muzero.layouts.sprites.regions import Regions
from muzero.layouts.sprites.table import NUM_COLOURS, NUM_COLUMNS, NUM_ROWS, FloatArray
from muzero.layouts.sprites.tracking import MOVE_ACTIVITY

SAME_VELOCITY = 2.5
"""Most difference between the parts of a sprite, whose boxes also change by animation."""
WHOLE_SPRITE = 4
"""A region that has moved on its own for this many steps is never a part of another sprite."""
STATIC_REACH = 56.0
"""Regions at rest are listed up to this distance from the avatar."""


@compiled()
def sprite_rows(
    regions: Regions, avatar: Regions, avatar_index: int, scroll: tuple[float, float]
) -> FloatArray:
    """Returns the table `[NUM_ROWS, NUM_COLUMNS]`, and records each region's `row` in it."""
    leaders = _leaders(regions, avatar_index)
    sprites = regions.copy()
    for index, leader in enumerate(leaders):
        if leader != index:
            _absorb(sprites[leader], regions[index])

    ranks = np.full(len(regions), np.inf)
    for index, sprite in enumerate(sprites):
        regions[index].row = -1
        if leaders[index] == index and index != avatar_index:
            ranks[index] = _rank(sprite, avatar[0], scroll)

    rows = np.zeros((NUM_ROWS, NUM_COLUMNS), np.float32)
    rows[:, table.SOURCE] = -1
    _write(rows[0], avatar[0])
    rows[0, table.SOURCE] = 0
    for row in range(1, min(NUM_ROWS, len(regions) + 1)):
        index = int(ranks.argmin())
        if ranks[index] == np.inf:
            break
        ranks[index] = np.inf
        _write(rows[row], sprites[index])
        regions[index].row = row
    return rows


@compiled()
def _leaders(regions: Regions, avatar_index: int) -> npt.NDArray[np.int64]:
    """Returns `[n]` the main region of each one's sprite, whose parts touch and move alike."""
    leaders = np.arange(len(regions))
    active = [index for index, region in enumerate(regions) if region.activity]
    for index in active:
        region = regions[index]
        is_alone = True
        for other in active:
            if other == index or not _touch(region, regions[other]):
                continue
            is_alone = False
            difference = abs(region.vx - regions[other].vx) + abs(region.vy - regions[other].vy)
            is_whole = max(region.alone, regions[other].alone) >= WHOLE_SPRITE
            is_scenery = abs(region.activity - regions[other].activity) > 4 * MOVE_ACTIVITY
            if is_whole or is_scenery or difference > SAME_VELOCITY:
                continue
            if region.missed != regions[other].missed:
                continue
            kept = leaders[index]
            merged = leaders[other]
            is_larger = regions[merged].area > regions[kept].area
            if merged == avatar_index or (is_larger and kept != avatar_index):
                kept, merged = merged, kept
            if kept != merged:
                for each in active:
                    if leaders[each] == merged:
                        leaders[each] = kept
        if is_alone and (region.vx or region.vy):
            region.alone = min(region.alone + 1, WHOLE_SPRITE)
    return leaders


@compiled(inline="always")
def _touch(one: Any, other: Any) -> bool:
    gap_x = abs(one.x - other.x) - (one.width + other.width) / 2
    gap_y = abs(one.y - other.y) - (one.height + other.height) / 2
    return bool(max(gap_x, gap_y) <= 1.0)


@compiled()
def _absorb(sprite: Any, part: Any) -> None:
    """Extends a sprite by one of its parts."""
    left = min(sprite.x - sprite.width / 2, part.x - part.width / 2)
    top = min(sprite.y - sprite.height / 2, part.y - part.height / 2)
    moment = sprite.area * (sprite.x + sprite.lean) + part.area * (part.x + part.lean)
    sprite.width = max(sprite.x + sprite.width / 2, part.x + part.width / 2) - left
    sprite.height = max(sprite.y + sprite.height / 2, part.y + part.height / 2) - top
    sprite.x = left + sprite.width / 2
    sprite.y = top + sprite.height / 2
    sprite.area += part.area
    sprite.lean = moment / sprite.area - sprite.x
    sprite.row = sprite.row if sprite.row >= 0 else part.row


@compiled()
def _rank(sprite: Any, avatar: Any, scroll: tuple[float, float]) -> float:
    """Orders sprites by distance, with steady motion first and rest last."""
    distance = float(abs(sprite.x - avatar.x) + abs(sprite.y - avatar.y))
    if sprite.activity == 0:
        return 40.0 + 4.0 * distance if distance < STATIC_REACH else np.inf
    is_scenery = scroll != (0.0, 0.0) and (sprite.vx, sprite.vy) == scroll
    is_minor = is_scenery or sprite.missed or sprite.activity <= 2 * MOVE_ACTIVITY
    return 3.0 * distance if is_minor else distance


@compiled()
def _write(row: FloatArray, sprite: Any) -> None:
    row[table.X] = sprite.x
    row[table.Y] = sprite.y
    row[table.VX] = sprite.vx
    row[table.VY] = sprite.vy
    row[table.WIDTH] = sprite.width
    row[table.HEIGHT] = sprite.height
    row[table.LEAN] = sprite.lean
    row[table.FILL] = min(sprite.area / (sprite.width * sprite.height), 1.0)
    row[table.ACTIVE] = sprite.activity > 0
    row[table.VISIBLE] = sprite.missed == 0
    row[table.PRESENT] = 1.0
    row[table.COLOUR] = sprite.colour % NUM_COLOURS
    row[table.SOURCE] = sprite.row
