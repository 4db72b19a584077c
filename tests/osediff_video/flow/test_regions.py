"""Rectangles around marked cells."""

import cv2
import numpy as np
import pytest

from osediff_video.flow.regions import convert_to_samples, enclose_groups, find_disjoint_regions


@pytest.mark.parametrize("margin", [0, 1, 3])
def test_disjoint_regions_cover_each_marked_cell_and_its_margin_once(margin):
    rng = np.random.default_rng(margin)
    for _ in range(100):
        marked = rng.random(rng.integers(1, 50, 2)) < rng.uniform(0, 0.3) / (1 + margin) ** 2
        needed = cv2.dilate(marked.view(np.uint8), np.ones((2 * margin + 1,) * 2)) > 0
        counts = np.zeros(marked.shape, int)
        for region in find_disjoint_regions(marked, margin):
            counts[region] += 1
            part = needed[region]
            assert all(edge.any() for edge in (part[0], part[-1], part[:, 0], part[:, -1]))
        assert counts[needed].all() and counts.max() <= 1


def test_a_group_inside_the_rectangle_of_another_is_merged_only_on_request():
    marked = np.zeros((12, 30), bool)
    marked[:10, :10] = np.eye(10)
    marked[1, 10] = marked[5, 20] = True
    assert [group.inner for group in enclose_groups(marked, 1)] == [
        np.s_[0:10, 0:10],
        np.s_[1:2, 10:11],
        np.s_[5:6, 20:21],
    ]
    assert find_disjoint_regions(marked, 1) == [np.s_[0:11, 0:12], np.s_[4:7, 19:22]]


def test_the_last_cell_ends_with_the_plane():
    assert convert_to_samples(np.s_[1:3, 0:2], 8, (20, 40)) == np.s_[8:20, 0:16]
