"""The `glimpse` encoder: background subtraction, and crops that follow salient objects."""

import pytest
import torch

from muzero.network.encoders.glimpse_stem import Foreground, Glimpses, GlimpseStem


def scene(*objects, shape=(2, 64, 48)):
    """Draws 3x3 squares, each given as planes, row, column and intensity."""
    image = torch.zeros(1, *shape)
    for planes, row, column, intensity in objects:
        image[0, planes, row - 1 : row + 2, column - 1 : column + 2] = intensity
    return image


def test_foreground_does_not_depend_on_the_background_or_the_contrast():
    rng = torch.Generator().manual_seed(0)
    images, background = torch.rand(65, 2, 8, 8, generator=rng).split(64)
    plain, covered = Foreground((2, 8, 8)), Foreground((2, 8, 8))
    expected = plain(images)
    torch.testing.assert_close(covered(3.0 * images + background), expected, atol=1e-3, rtol=0)
    assert expected.std() == pytest.approx(1.0, abs=0.2)
    plain.eval()(images + 1.0)
    assert torch.equal(plain(images), expected)


@pytest.mark.parametrize("colors", [1, 3])
def test_glimpses_center_on_the_bright_the_dark_and_the_changed_object(colors):
    shape, always = (2 * colors, 64, 48), slice(None)
    image = scene((always, 10, 30, 2.0), (always, 50, 7, -2.0), (colors, 33, 21, 0.5), shape=shape)
    rows, columns = Glimpses(shape, 2).centers(image)
    assert (rows.tolist(), columns.tolist()) == ([[10, 50, 33]], [[30, 7, 21]])


def test_one_of_two_equal_objects_is_chosen_despite_rounding():
    image = scene((1, 10, 30, 1.0), (1, 50, 7, 1.0))
    noise = 1e-6 * torch.randn(20, 2, 64, 48, generator=torch.Generator().manual_seed(0))
    rows, columns = Glimpses((2, 64, 48), 2).centers(image + noise)
    assert (set(rows[:, 0].tolist()), set(columns[:, 0].tolist())) == ({50}, {7})


def test_crops_show_the_offset_between_objects_wherever_they_are():
    def read(row, column, offset):
        image = scene((1, row, column, 2.0), (1, row + 2, column + offset, -1.0))
        features = Glimpses((2, 64, 48), 2)(image)[0]
        return features[:-6], features[-6:]

    (crops, position), (moved, new_position) = read(20, 15, 6), read(41, 28, 6)
    torch.testing.assert_close(moved, crops)
    assert (new_position > position).all()
    assert (read(20, 15, 7)[0] - crops).norm() > 0.1 * crops.norm()


@pytest.mark.parametrize(
    ("shape", "num_frames", "factor"),
    [((3, 17, 22), 1, 4), ((4, 84, 84), 4, 16), ((6, 210, 159), 2, 8), ((1, 1, 300), 1, 4)],
)
def test_stem_reads_any_image_size_and_blank_images(shape, num_frames, factor):
    stem = GlimpseStem(shape, num_frames, 8, factor)
    features = stem(torch.ones(2, *shape))
    assert features.shape == (2, stem.num_outputs, 1, 1) and features.isfinite().all()
