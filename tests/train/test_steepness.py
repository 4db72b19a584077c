"""The loss that compares the sharpness of contours."""

import pytest
import torch

from train.losses.steepness import measure_steepness_error

WHOLE = torch.ones(1, 1, 1, 1)


def draw_edge(width_px, shift_px=0.0):
    rows, columns = torch.meshgrid(torch.arange(64.0), torch.arange(64.0), indexing="ij")
    distance = columns - 32 + 0.3 * (rows - 32) - shift_px
    return 0.5 * torch.tanh(distance / width_px).expand(1, 3, 64, 64)


def measure(image, target, shares=WHOLE):
    return measure_steepness_error(image, target, draw_edge(3), shares)


def test_a_sharp_edge_beside_its_place_beats_a_blurred_one_on_it():
    target = draw_edge(1)
    moved = draw_edge(1, shift_px=1)
    blurred = draw_edge(2)
    assert measure(target, target) == 0
    assert measure(moved, target) < 0.5 * measure(blurred, target)
    assert (moved - target).square().mean() > (blurred - target).square().mean()


@pytest.mark.parametrize("target_px", [1.0, 4.0])
def test_it_leads_to_the_width_of_the_target_from_either_side(target_px):
    width = torch.tensor(2.0, requires_grad=True)
    measure(draw_edge(width), draw_edge(target_px)).backward()
    assert width.grad * (width - target_px) > 0


def test_plain_starts_and_images_without_a_share_count_nothing():
    plain = torch.zeros(1, 3, 64, 64, requires_grad=True)
    loss = measure_steepness_error(plain, draw_edge(1), plain.detach(), WHOLE)
    loss.backward()
    assert loss == 0 and not plain.grad.any()
    assert measure(draw_edge(3), draw_edge(1), 0 * WHOLE) == 0
