import numpy as np
import pytest

from osediff_video.media.color import ColorConverter
from osediff_video.types.color import FULL_RGB


@pytest.mark.parametrize("pix_fmt", ["rgb24", "bgra", "gbrp"])
def test_sixteen_bits_round_to_the_nearest_of_eight(pix_fmt):
    image = np.random.default_rng(0).integers(65536, size=(32, 32, 3), dtype=np.uint16)
    frame = ColorConverter(FULL_RGB).from_rgb(image, pix_fmt, image[..., 0] if pix_fmt == "bgra" else None)
    assert np.array_equal(frame.to_ndarray(format="rgb24"), np.rint(image / 257))
