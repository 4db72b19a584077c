"""What misleads the automatic controls leaves a result no worse than Lanczos. A sample of `benchmarks.harm`."""

import numpy as np
import pytest
from PIL import Image

from benchmarks.harm import measure_harm
from benchmarks.photos import compress, measure_psnr, read_picture, resize
from benchmarks.restoration import ours
from benchmarks.support.harm_scenes import KINDS, compose_scene, list_material, write_source
from osediff_video import load_upscaler
from tests.support.bounds import check_bound

pytestmark = pytest.mark.integration

SEED = 7
CASES = [
    *((kind, "lite-x2", 2) for kind in KINDS),
    ("blurred background", "lite-x2-small", 2),
    *((kind, "lite", 4) for kind in KINDS),
]
KNOWN_FAILURES = {("resized combs", "lite"): 0.033}
"""The ceiling of the share of blocks that lose 2 dB."""


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "model", "scale"), CASES)
def test_no_scene_is_worse_than_lanczos(shared, tmp_path, request, kind, model, scale):
    scene = compose_scene(list_material(shared / "data", is_tuning=True), kind, SEED, scale)
    write_source(scene, source := tmp_path / "source.mkv")
    harm = measure_harm(scene, source, ours(model, [], scale))
    assert harm.gain_db > -0.3
    check_bound(request, harm.lost_blocks, 0.01, KNOWN_FAILURES.get((kind, model)))


@pytest.mark.slow
@pytest.mark.parametrize(("model", "scale"), [("lite-x2", 2), ("lite", 4)])
def test_a_portrait_before_a_blurred_background_is_not_sharpened(shared, model, scale):
    scene = compose_scene(list_material(shared / "data", is_tuning=True), "blurred background", SEED, scale)
    truth = np.dstack(3 * [scene.truth[0, : scene.truth.shape[1] * 2 // 3]])
    source = resize(truth, 1 / scale, Image.Resampling.BICUBIC)
    (result,) = load_upscaler(model)([source])
    assert measure_psnr(result, truth) > measure_psnr(resize(source, scale), truth) - 0.3


@pytest.mark.parametrize("quality", [40, 75])
def test_the_slats_of_a_small_jpeg_stay(shared, quality):
    shutter = read_picture(shared / "data" / "val" / "kodak24" / "kodim07.png")[110:366, 170:426]
    source = compress(resize(shutter, 1 / 4, Image.Resampling.BICUBIC), quality)
    results = load_upscaler("lite")([source])[0], resize(source, 4, Image.Resampling.BICUBIC)
    kept, shown = (np.abs(np.diff(one[45:95, 20:90, 1].astype(float), axis=0)).mean() for one in results)
    assert kept > shown
