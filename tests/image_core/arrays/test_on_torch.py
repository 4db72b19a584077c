"""Each operation gives with tensors what it gives with arrays, and leaves its result where they are."""

import numpy as np
import pytest
import torch

from image_core.arrays.color import ColorStats, fix_colors
from image_core.arrays.expression import read_plane, sum_weighted
from image_core.arrays.filters import blur, correlate, read_area_mean, read_bicubic, stretch
from image_core.arrays.placement import get_device, move, move_together, pad_to_latent, split_channels, to_host
from image_core.device.transfer import check_result
from image_core.errors import NotFiniteError
from image_core.upscalers.arrays import pull_back, upsample
from image_core.upscalers.grid import remove_grid
from osediff_video.flow.warp import resize_to_blocks, warp, warp_blocks
from osediff_video.images.grey import keep_grey
from osediff_video.opencv import resize
from tests.support.devices import DEVICES

pytestmark = pytest.mark.parametrize("device", DEVICES)


def draw(*shape, seed=0):
    return np.random.default_rng(seed).uniform(-1, 1, shape).astype(np.float32)


def in_place(function):
    return lambda image: (function(image), image)[1]


FLOW = 6 * draw(52, 76, 2, seed=1)
BLOCKS = resize_to_blocks([*6 * draw(2, 13, 19, seed=2), np.abs(draw(13, 19))], (52, 76))
MASK = np.abs(draw(5, 7, seed=3))
GREY = np.random.default_rng(0).integers(0, 65535, (13, 19, 1), np.uint16).repeat(3, 2)
GREY[0, 0, 0] = 0
TAPS = np.float32([0.1, 0.2, 0.4, 0.25, 0.05]), np.float32([0.7, 0.2, 0.1])
STATS = ColorStats((0.01, 0.0, -0.02), (1.0, 1.1, 0.9))
OPERATIONS = {
    "arithmetic": lambda image: (
        (abs(read_plane(image[..., 0]) - image[..., 1]) / 3).clip(0.1, image[..., 2] + 2).compute()
    ),
    "operand on the host": lambda image: (stretch(MASK, (52, 76)) * image[..., 0]).compute(),
    "weighted sum": lambda image: sum_weighted(split_channels(image), (0.3, -2, 0.7), 5).clip(4, 6).compute(),
    "product": lambda image: (read_plane(image[..., 0]) + read_plane(image[..., 1]) * image[..., 2]).compute(),
    "blur": lambda image: blur(image[..., 1], 2, 0.7).compute(),
    "taps": lambda image: correlate(image[..., 1], *(move(one, get_device(image)) for one in TAPS)).compute(),
    "upscale": lambda image: read_bicubic(image, (131, 200)).compute(),
    "reduce": lambda image: read_area_mean(image, (9, 31)).compute(),
    "bilinear": lambda image: resize(image, (20, 100)),
    "bicubic": lambda image: resize(image[..., 0], (104, 152), "bicubic"),
    "warp": lambda image: warp(image, FLOW),
    "block warp": lambda image: warp_blocks(image[..., 0] * 1, BLOCKS, image[..., 1] * 1),
    "pad": pad_to_latent,
    "pull back": in_place(lambda image: pull_back(image, draw(52, 76, 3, seed=4), MASK)),
    "grid": in_place(lambda image: remove_grid(image, 4)),
    "adain": in_place(lambda image: fix_colors(image, image * image, "adain", False, STATS)),
    "wavelet and tones": in_place(lambda image: fix_colors(image, image / 2, "wavelet", True)),
    "grey": lambda image: read_plane(keep_grey(GREY, round_image(image, 16))[..., 0]).compute() / 65535,
}


def round_image(image, bit_depth):
    return (
        ((read_plane(image.reshape(len(image), -1)) + 1) * 2 ** (bit_depth - 1)).compute(bit_depth).reshape(image.shape)
    )


@pytest.mark.parametrize("name", OPERATIONS)
def test_an_operation_agrees_with_the_host(name, device):
    expected = OPERATIONS[name](draw(52, 76, 3))
    made = OPERATIONS[name](move(draw(52, 76, 3), device))
    assert made.device.type == device
    assert np.abs(to_host(made) - expected).max() < 1e-4


@pytest.mark.parametrize("bit_depth", [8, 10, 16])
def test_rounding_clips_and_takes_halves_to_even(bit_depth, device):
    plane = np.array([[-3, 0.5, 1.5, 2.49, 254.5, 300, 1023.6, 70000]], np.float32)
    made = to_host(read_plane(move(plane, device)).compute(bit_depth))
    expected = read_plane(plane).compute(bit_depth)
    assert made.dtype == expected.dtype
    assert made.tolist() == expected.tolist()


@pytest.mark.parametrize("size", [(104, 152), (208, 304), (131, 76), (40, 100)])
def test_an_image_of_8_bits_is_rounded_as_by_pillow(size, device):
    image = round_image(draw(52, 76, 3), 8)
    assert np.abs(to_host(upsample(move(image, device), size)) - upsample(image, size)).max() < 1e-6


def test_a_result_is_no_view_of_its_operand(device):
    plane = move(draw(4, 4), device)
    read_plane(plane).compute().zero_()
    assert plane.abs().min() > 0


def test_planes_return_as_they_went_also_from_different_places(device):
    planes = [round_image(draw(*shape, 1), 16)[..., 0] for shape in ((9, 7), (5, 4), (5, 4))]
    there = move_together(planes, device)
    assert all(get_device(plane).type == device for plane in there)
    for given in (there, [planes[0], *there[1:]]):
        assert all(map(np.array_equal, move_together(given, None), planes))


@pytest.mark.parametrize("value", [np.nan, np.inf, -np.inf])
def test_the_first_image_that_is_not_finite_is_named(value, device):
    images = torch.full((4, 3, 200, 200), 0.9, dtype=torch.float16, device=device)
    check_result(images)
    images[2:, 1, 5, 5] = value
    with pytest.raises(NotFiniteError) as raised:
        check_result(images)
    assert raised.value.index == 2
