"""The temporal blend of pixels."""

import numpy as np
import pytest

from image_core.upscalers.traits import BlendProfile
from osediff_video.flow.matching import match_images
from osediff_video.flow.warp import measure_length
from osediff_video.shots.cuts import mark_cuts
from tests.support.pans import frames, pan, scene, spread, view
from tests.support.stages import blend_results

HALF, LIMITED, STILL = BlendProfile(), BlendProfile(2, 8), BlendProfile(holds_still=True)


def run(images, blend=HALF, segment=1000, start=0):
    """Blend the results of a model that changes nothing."""
    return blend_results(frames(images), images, blend, segment=segment, start=start)


def test_noise_on_a_pan_is_calmed_and_the_image_stays_sharp():
    clean, noisy = pan(5, 16, noise=6)
    calm = run(noisy)
    inner = np.s_[16:-16, 32:-16]
    before, after = (spread([i[inner] for i in s], [i[inner] for i in clean]) for s in (noisy, calm))
    assert after < 0.55 * before
    error = [np.mean((i[inner].astype(float) - t[inner]) ** 2) for i, t in zip(calm[4:], clean[4:], strict=True)]
    noise = [np.mean((i[inner].astype(float) - t[inner]) ** 2) for i, t in zip(noisy[4:], clean[4:], strict=True)]
    assert np.mean(error) < 0.8 * np.mean(noise)
    assert (
        np.abs(np.diff(calm[-1][inner].astype(float), axis=1)).mean()
        > 0.9 * np.abs(np.diff(clean[-1][inner].astype(float), axis=1)).mean()
    )


@pytest.mark.parametrize("depth", [np.uint8, np.uint16])
def test_the_limited_blend_calms_more_and_leaves_no_stronger_ghost_than_its_limit(depth):
    unit = np.iinfo(depth).max // 255
    clean, noisy = ([image.astype(depth) * unit for image in images] for images in pan(5, 16, noise=3))
    inner = np.s_[16:-16, 32:-16]
    usual, firm = (run(noisy, blend) for blend in (HALF, LIMITED))
    errors = [np.diff([a[inner] / 1 - b[inner] for a, b in zip(s, clean, strict=True)], axis=0) for s in (usual, firm)]
    assert errors[1][8:].std() < 0.95 * errors[0][8:].std()
    change = (np.array(firm, int) - noisy) @ [0.2126, 0.7152, 0.0722] * 219 / 255  # the limit holds for each plane
    assert 6 * unit < np.abs(change).max() < 8.6 * unit


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("blend", [LIMITED, STILL], ids=["limited", "still"])
@pytest.mark.parametrize("rate", [0.2, 0.5, 1, 2])
def test_a_firm_blend_follows_a_fade(rate, blend):
    image, draw = view(scene(6), 0, 0)[:48, :64] + 90.0, np.random.default_rng(0)
    fade = [draw.normal(image - rate * n, 1).round().clip(0, 255).astype(np.uint8) for n in range(30)]
    assert abs(run(fade, blend)[-1].mean() - fade[-1].mean()) < 2


@pytest.mark.parametrize("blend", [HALF, LIMITED, STILL], ids=["usual", "limited", "still"])
@pytest.mark.parametrize("flash", [8, 30])
def test_a_flash_gets_nothing_of_the_darker_frames(flash, blend):
    page = view(scene(2), 0, 0) // 2
    images = [page, page + np.uint8(1), page, page + np.uint8(flash)]
    assert np.abs(run(images, blend)[-1].astype(int) - images[-1]).max() <= 1


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("depth", [np.uint8, np.uint16])
def test_the_still_blend_keeps_a_background_that_the_model_makes_shimmer(depth):
    unit, draw = np.iinfo(depth).max // 255, np.random.default_rng(0)
    images = [np.hstack([view(scene(6), 0, 0), moving]).astype(depth) * unit for moving in pan(5, 24, step=(1, 0.4))[0]]
    results = [image + draw.integers(0, 5 * unit, image.shape, depth) for image in images]
    blends = (HALF, 0.7), (STILL, 0.7), (STILL, 1e-4)
    usual, still, none = (np.array(blend_results(frames(images), results, *blend)) / unit for blend in blends)
    assert np.diff(still[16:, :, :96], axis=0).std() < 0.5 * np.diff(usual[16:, :, :96], axis=0).std()
    assert np.abs(still - usual)[:, 8:-8, 160:-16].mean() < 0.05
    assert np.abs(none - np.array(results) / unit).max() < 0.02


def test_the_still_blend_does_not_smear_faint_texture_in_a_pan():
    faint = [100 + image // 16 for image in pan(5, 16)[0]]
    usual, still = (np.abs(np.array(run(faint, blend), int) - faint).mean() for blend in (HALF, STILL))
    assert still < usual + 0.05


def test_a_still_image_gives_one_output_bit_for_bit():
    image = view(scene(6), 0, 0)
    outputs = run([image] * 20, segment=6)
    assert all(np.array_equal(output, outputs[0]) for output in outputs)


def test_a_hard_cut_bleeds_nothing():
    first, second = pan(7, 8)[0], pan(8, 8)[0]
    marked = list(mark_cuts(frames(first + second)))
    assert [n for n, frame in enumerate(marked) if frame.cut] == [0, 8]
    together = blend_results(marked, first + second)
    alone = run(second)
    assert all(np.array_equal(a, b) for a, b in zip(together[8:], alone, strict=True))


def test_neither_motion_nor_a_flash_is_a_cut():
    moving = pan(9, 20, step=(5, 2))[0]
    assert [n for n, frame in enumerate(mark_cuts(frames(moving))) if frame.cut] == [0]
    flashed = [*moving[:10], np.full_like(moving[0], 255), *moving[11:]]
    assert [n for n, frame in enumerate(mark_cuts(frames(flashed))) if frame.cut] == [0]
    calm, plain = run(flashed), run(moving)
    assert np.array_equal(calm[10], flashed[10]) and np.abs(calm[14].astype(float) - plain[14]).mean() < 1  # no ghost
    black = [np.zeros_like(moving[0])] * 10
    assert [n for n, frame in enumerate(mark_cuts(frames(black))) if frame.cut] == [0]
    assert len(list(mark_cuts(frames(black[:1])))) == 1 and not list(mark_cuts([]))


@pytest.mark.slow
@pytest.mark.integration
def test_a_segment_depends_on_its_warm_up_alone():
    noisy = pan(5, 40, noise=6)[1]
    whole = run(noisy, segment=20)
    begun_late = run(noisy, segment=20, start=20)
    assert all(np.array_equal(a, b) for a, b in zip(whole[20:], begun_late, strict=True))
    endless = run(noisy)
    inside = np.abs(whole[19].astype(float) - endless[19]).mean()
    border = np.abs(whole[20].astype(float) - endless[20]).mean()
    assert inside == 0 and border < 0.3  # levels of 255: what is older than the warm-up


def test_depth_of_the_state_is_more_than_that_of_the_output():
    image = np.full((32, 32, 3), 100 * 257, np.uint16)
    assert 100 < run([image, image + 257, image])[-1].mean() / 257 < 101


def test_a_jump_that_no_flow_can_follow_leaves_the_frame_alone():
    texture = scene(11, 96, 1200)
    before, now = (view(texture, x, 0, 96, 200) for x in (0, 1000))
    assert match_images(now, before).confidence.mean() < 0.15
    calm = run([before, now])
    assert (
        np.abs(calm[1].astype(float) - now).mean() < 2 and np.percentile(np.abs(calm[1].astype(float) - now), 95) < 12
    )


def test_a_fade_changes_the_shot_in_the_black_a_dissolve_nowhere_and_neither_leaves_a_ghost():
    first, second = pan(7, 30)[0], pan(8, 30)[0]
    out = [np.rint(image * (1 - n / 15)).astype(np.uint8) for n, image in enumerate(first[:16])]
    faded = [*out, *(np.rint(image * (n / 15)).astype(np.uint8) for n, image in enumerate(second[:16]))]
    assert {n for n, frame in enumerate(mark_cuts(frames(faded))) if frame.cut} <= {0, 15, 16, 17}
    mixed = [
        np.rint(a * (1 - n / 29) + b * (n / 29)).astype(np.uint8)
        for n, (a, b) in enumerate(zip(first, second, strict=True))
    ]
    assert [n for n, frame in enumerate(mark_cuts(frames(mixed))) if frame.cut] == [0]
    for images in (faded, mixed):
        for calm, image in zip(run(images), images, strict=True):
            assert np.abs(calm.astype(float) - image).mean() < 1.5


@pytest.mark.parametrize("steps", [6, 30])
@pytest.mark.parametrize("noise", [0, 1])
def test_a_faded_title_leaves_no_ghost(steps, noise):
    image, title, draw = view(scene(6), 0, 0)[:48, :64] / 2, np.zeros((48, 64, 3), bool), np.random.default_rng(0)
    title[18:30, 10:54] = (np.arange(44) % 6 < 2)[:, None]
    levels = [*np.linspace(40, 0, steps), *[0] * 9]
    fade = [draw.normal(image + 20 + level * title, noise).round().astype(np.uint8) for level in levels]
    assert (run(fade, STILL)[-1] - image - 20)[title].mean() < 1


def test_vector_lengths_do_not_depend_on_their_place_in_memory():
    vectors = np.random.default_rng(0).standard_normal((2, 21, 25), np.float32)
    results = []
    for offset in range(32):
        moved = np.empty(offset + vectors.size, np.float32)[offset:].reshape(vectors.shape)
        moved[...] = vectors
        results.append(measure_length(*moved))
    assert np.allclose(results[0], np.hypot(*vectors))
    assert all(np.array_equal(result, results[0]) for result in results)
