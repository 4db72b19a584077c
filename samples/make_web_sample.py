"""Make cli/web_ui/static/sample.mp4: the street of `make_clip.py`, with the damage that the restoration removes.

python -m samples.make_web_sample, from the project's root
"""

from pathlib import Path

import av
import cv2
import numpy as np
from numpy.typing import NDArray

from samples.make_clip import RATE, Canvas, street

TARGET = Path(__file__).parents[1] / "cli" / "web_ui" / "static" / "sample.mp4"
WIDTH, HEIGHT, FRAMES = 640, 360, 24
"""Resolution Auto makes 1080p of this with the x2 model, which is quick and needs no torch."""

PAN_PX, BLUR_PX, HALO_PX, HALO, NOISE, CRF = 3, 1.2, 2.0, 2.0, 10 / 255, 32


def damaged(image: Canvas, rng: np.random.Generator) -> NDArray[np.uint8]:
    """Return a frame as a cheap camera records it: soft, sharpened and noisy."""
    soft = cv2.GaussianBlur(image, (0, 0), BLUR_PX)
    luma = cv2.cvtColor(soft, cv2.COLOR_RGB2GRAY)
    sharpened = soft + HALO * (luma - cv2.GaussianBlur(luma, (0, 0), HALO_PX))[..., None]
    noise = rng.normal(0, NOISE, (HEIGHT, WIDTH, 1)) + rng.normal(0, NOISE / 2, (HEIGHT, WIDTH, 3))
    return np.rint(np.clip(sharpened + noise, 0, 1) * 255).astype(np.uint8)


def main() -> None:
    scene, rng = street(), np.random.default_rng(0)
    scene = np.vstack([scene[:80], scene[:80], scene[:-160]])  # more bricks above: a preview opens on the centre
    with av.open(str(TARGET), "w") as container:
        options = {"crf": str(CRF), "preset": "veryfast", "tune": "grain", "threads": "1"}
        video = container.add_stream("libx264", rate=RATE, options=options)
        video.codec_context.width = WIDTH
        video.codec_context.height = HEIGHT
        video.codec_context.pix_fmt = "yuv420p"
        context = video.codec_context
        context.colorspace, context.color_primaries, context.color_trc, context.color_range = 1, 1, 1, 1
        for index in range(FRAMES):
            view = scene[:, PAN_PX * index :][:, : 2 * WIDTH]
            image = damaged(cv2.resize(view, (WIDTH, HEIGHT), interpolation=cv2.INTER_AREA), rng)
            frame = av.VideoFrame.from_ndarray(image, "rgb24").reformat(
                format="yuv420p", dst_colorspace="ITU709", src_color_range="JPEG", dst_color_range="MPEG"
            )
            container.mux(video.encode(frame))
        container.mux(video.encode())


if __name__ == "__main__":
    main()
