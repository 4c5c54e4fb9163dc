"""Screens become tables with the boxes, velocities and identities that were drawn."""

from dataclasses import replace

import numpy as np
import pytest
from scipy import ndimage

from muzero.layouts.sprites import table
from muzero.layouts.sprites.layout import Sprites
from muzero.layouts.sprites.regions import MOST_REGIONS, find_regions, pack_colours
from muzero.layouts.sprites.table import split_frames
from muzero.layouts.sprites.tracker import SpriteTracker
from tests.sprites.games import BLUE, GREEN, RED, WHITE, screen

BOX = np.array([[80, 180, 8, 6], [30, 2, 2, 2]], np.float32)
SPRITES = replace(Sprites.unknown(), avatar_colour=0x00C800, avatar_box=BOX)
AVATAR = GREEN, 76, 177, 8, 6


def tracked(*steps):
    """Returns the parts of the frames, given a list of boxes for each step."""
    tracker = SpriteTracker(SPRITES)
    return split_frames(np.stack([tracker.see(screen(*x)[None], None) for x in steps]))


def listed(rows):
    """Returns the position, velocity and size of each sprite other than the avatar."""
    return rows[rows[:, table.PRESENT] > 0][1:, : table.HEIGHT + 1].tolist()


@pytest.mark.parametrize("seed", range(5))
def test_regions_match_scipy(seed):
    pixels = np.zeros((210, 160), np.int32)
    pixels[:50, :50] = np.random.default_rng(seed).choice(3, (50, 50), p=[0.8, 0.12, 0.08])
    expected = []
    for colour in (1, 2):
        mask = pixels == colour
        grown = mask | np.roll(mask, 1, 0)  # bridges the gaps of one pixel
        labels = ndimage.label(grown | np.roll(grown, 1, 1), np.ones((3, 3)))[0] * mask
        for label, (y, x) in enumerate(ndimage.find_objects(labels), 1):
            centre = (x.start + x.stop) / 2, (y.start + y.stop) / 2
            expected.append((colour, *centre, y.stop - y.start, (labels == label).sum()))
    found = find_regions(pixels)[["colour", "x", "y", "height", "area"]].tolist()
    assert sorted(found) == sorted(expected)


def test_noise_keeps_a_bounded_number_of_regions_and_the_largest():
    image = np.random.default_rng(0).integers(256, size=(210, 160, 3), dtype=np.uint8)
    image[:100], image[200:, 150:] = 0, RED
    regions = find_regions(pack_colours(image))
    assert len(regions) == MOST_REGIONS and regions["area"].max() == 100


def test_sprites_keep_their_identity_when_their_rows_swap():
    steps = [[AVATAR, (RED, 20, 80 + 6 * t, 4, 4), (RED, 136, 108 - 5 * t, 4, 4)] for t in range(4)]
    rows = tracked(*steps).rows
    assert listed(rows[2]) == [[138, 100, 0, -5, 4, 4], [22, 94, 0, 6, 4, 4]]
    assert listed(rows[3]) == [[22, 100, 0, 6, 4, 4], [138, 95, 0, -5, 4, 4]]
    assert rows[3, :4, table.SOURCE].tolist() == [0, 2, 1, -1]


def test_parts_that_move_together_are_one_sprite():
    steps = [[AVATAR, (RED, 3 * t, 50, 8, 4), (BLUE, 3 * t, 54, 8, 6)] for t in range(4)]
    assert listed(tracked(*steps).rows[-1]) == [[13, 55, 3, 0, 8, 10]]


def test_sprites_that_meet_stay_separate():
    steps = [[(RED, 3 * t, min(38 + 2 * t, 50), 8, 4), (BLUE, 3 * t, 54, 8, 6)] for t in range(9)]
    assert len(listed(tracked(*steps).rows[-1])) == 2


def test_a_flickering_sprite_keeps_its_course_until_it_is_gone():
    steps = [[(RED, 4 * t, 50, 4, 4)] * (t not in (3, 5, 6, 7)) for t in range(8)]
    rows = tracked(*steps).rows
    assert [listed(x) for x in rows[1:7]] == [[[2 + 4 * t, 52, 4, 0, 4, 4]] for t in range(1, 7)]
    assert rows[2:6, 1, table.VISIBLE].tolist() == [1, 0, 1, 0] and listed(rows[7]) == []


def test_both_screens_of_a_step_count_without_duplicates():
    screens = screen((RED, 10, 50, 4, 4), (BLUE, 90, 90, 4, 4)), screen((RED, 12, 50, 4, 4))
    (rows,) = split_frames(SpriteTracker(SPRITES).see(np.stack(screens), 2)[None]).rows
    assert [row[0] for row in listed(rows)] == [92, 14]


def test_the_avatar_is_followed_through_a_new_colour_and_is_not_its_spare_life():
    spare = GREEN, 10, 5, 8, 6
    steps = [[spare, (x, 60 + 2 * t, 177, 8, 6)] for t, x in enumerate([GREEN] * 4 + [WHITE] * 3)]
    avatar = tracked(*steps, [spare]).rows[:, 0]
    assert avatar[:, table.X].tolist() == [64, 66, 68, 70, 72, 74, 76, 76]
    assert avatar[:, table.VISIBLE].tolist() == [1] * 7 + [0]


def test_scenery_scrolls_but_one_striped_sprite_does_not():
    posts = [[(WHITE, 20 * k - 3 * t, 30, 4, 9) for k in range(1, 8)] for t in range(2)]
    stripes = [[((30 * k, 9, 9), 50 + t, 2 * k, 8, 2) for k in range(8)] for t in range(2)]
    assert tracked(*posts).scroll[-1].tolist() == [-3, 0]
    assert tracked(*stripes).scroll[-1].tolist() == [0, 0]


def test_views_show_what_is_too_large_for_a_row():
    parts = tracked([AVATAR, (WHITE, 0, 0, 80, 105), (WHITE, 87, 140, 73, 70)])
    assert listed(parts.rows[0]) == []
    np.testing.assert_array_equal(parts.screen.reshape(12, 12)[:6], [[1] * 6 + [0] * 6] * 6)
    np.testing.assert_array_equal(parts.near.reshape(9, 9)[0], [0] * 6 + [1] * 3)


def test_screens_of_another_form_are_rejected():
    with pytest.raises(ValueError, match=r"give uint8 \[count, height, width, 3\]"):
        SpriteTracker(SPRITES).see(screen(), None)
