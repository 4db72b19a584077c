"""The bundled estimator finds the damage of the footage, whatever is drawn over it, and follows its noise."""

import cv2
import numpy as np
import pytest

from image_core.networks.compact.estimator import image_planes
from image_core.options.controls import chosen_controls
from osediff_video import UpscaleOptions
from tests.guards.conftest import bundled
from tests.guards.test_content import building, noisy
from tests.guards.test_restoration import flicker, restored
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.integration

WHITE, BLACK = (255, 255, 255), (0, 0, 0)
DAMAGE = {
    "denoise": lambda image: noisy([image] * 2, 6),
    "deblur": lambda image: noisy([cv2.GaussianBlur(image, (0, 0), 1)] * 2, 0),
    "dehalo": lambda image: noisy([2 * image - cv2.GaussianBlur(image, (0, 0), 1.2)] * 2, 0),
}


def text(image, place, colour, thickness=1, words="Where were you?"):
    return cv2.putText(image, words, place, cv2.FONT_HERSHEY_SIMPLEX, 0.55, colour, thickness, cv2.LINE_AA)


OVERLAYS = {
    "caption": lambda image: text(text(image, (20, 130), BLACK, 3), (20, 130), WHITE),
    "logo": lambda image: text(cv2.circle(image, (165, 24), 17, WHITE, -1, cv2.LINE_AA), (154, 30), BLACK, 2, "TV"),
    "ticker": lambda image: text(cv2.rectangle(image, (0, 116), (192, 138), (20, 40, 160), -1), (4, 132), WHITE),
    "grey bars": lambda image: np.pad(image, [(0, 0), (30, 30), (0, 0)], constant_values=128),
    "crop": lambda image: image[11:-13, 21:-19],
}


def found(frames):
    first, second = map(image_planes, frames)
    return bundled("lite-x2").upscaler.estimator(*first, second[0])


@pytest.mark.parametrize("overlay", OVERLAYS)
@pytest.mark.parametrize("control", DAMAGE)
def test_an_overlay_hides_no_damage(control, overlay):
    frames = DAMAGE[control](building(144, 192))
    bare = getattr(found(frames), control)
    assert bare >= 0.3 and getattr(found(map(OVERLAYS[overlay], frames)), control) == pytest.approx(bare, abs=0.151)


@pytest.mark.parametrize(("seed", "zoom"), [(0, 1), (1, 1), (2, 1), (0, 2), (1, 2), (2, 2)])
def test_pixel_art_has_no_damage_to_remove(seed, zoom):
    rng = np.random.default_rng(seed)
    screen = np.tile(rng.integers(4, size=(8, 8)), (18, 25))
    screen[:48], screen[20:48, 30:120] = 0, np.indices((28, 90)).sum(0) % 2
    image = rng.integers(256, size=(4, 3), dtype=np.uint8)[screen].repeat(zoom, 0).repeat(zoom, 1)
    assert max(chosen_controls(UpscaleOptions(), found([image[:, :-8], image[:, 2:-6]]))[:3]) <= 0.05


def test_noise_on_a_gradient_has_no_halos():
    sky = np.broadcast_to(np.linspace((30, 40, 90), (120, 90, 80), 96)[:, None], (96, 144, 3))
    assert found(noisy([sky] * 2, 4)).dehalo <= 0.05


@pytest.mark.slow
def test_noise_that_rises_within_a_scene_is_removed(tmp_path):
    frames = [noisy([building()], np.clip(number - 20, 0, 7), number)[0] for number in range(44)]
    result, lanczos = restored(write_clip(tmp_path / "in.mkv", frames, rate=25), tmp_path)
    assert flicker(result[-12:]) < 0.6 * flicker(lanczos[-12:])
