"""Move YUV samples between FFmpeg's frames, in any layout, and our planes, without changing a value."""

from typing import cast

import numpy as np
from av import VideoFormat, VideoFrame
from av.video.plane import VideoPlane
from av.video.reformatter import Colorspace, VideoReformatter

from osediff_video.media.color import EXACT, is_rgb
from osediff_video.types import ColorTags, Plane, Planes

SAMPLING = {(1, 1): "4:4:4", (2, 1): "4:2:2", (2, 2): "4:2:0", (1, 2): "4:4:0", (4, 1): "4:1:1", (4, 4): "4:1:0"}
"""Names of the chroma subsamplings, by luma pixels per chroma sample (x, y)."""


def depth_of(pix_fmt: str) -> int:
    """Return the bit depth of a pixel format."""
    pixel_format = VideoFormat(pix_fmt)
    if pixel_format.has_palette:
        return 8
    return max(component.bits for component in pixel_format.components)


def black_frame(side_px: int) -> VideoFrame:
    """Return a black square in yuv420p. `VideoFrame` alone leaves its memory uninitialized."""
    frame = VideoFrame(side_px, side_px, "yuv420p")
    for plane, value in zip(frame.planes, (16, 128, 128), strict=True):
        plane.update(bytes([value]) * plane.buffer_size)
    return frame


def has_alpha(pix_fmt: str) -> bool:
    return any(component.is_alpha for component in VideoFormat(pix_fmt).components)


def sampling_of(pix_fmt: str) -> tuple[int, int] | None:
    """Return how many columns and rows share one sample of chroma; None for grey."""
    pixel_format = VideoFormat(pix_fmt)
    if pixel_format.has_palette or is_rgb(pix_fmt):
        return 1, 1
    if len([component for component in pixel_format.components if not component.is_alpha]) < 3:
        return None
    return 64 // pixel_format.chroma_width(64), 64 // pixel_format.chroma_height(64)


def planar_format(pix_fmt: str, alpha: bool = False) -> str | None:
    """Return the planar, little-endian format with the same samples; None for what is not integer YUV or grey."""
    depth, sampling = depth_of(pix_fmt), sampling_of(pix_fmt)
    if is_rgb(pix_fmt) or pix_fmt.startswith(("xyz", "bayer", "grayf", "yaf")) or depth > 16:
        return None
    bits = f"{depth}le" if depth > 8 else ""
    if sampling is None:
        return None if alpha else f"gray{bits}"
    family = "yuvj" if pix_fmt.startswith("yuvj") else "yuva" if alpha else "yuv"
    return f"{family}{SAMPLING[sampling].replace(':', '')}p{bits}"


def samples(plane: VideoPlane, bit_depth: int) -> Plane:
    """Return a view (H, W) of a plane of a planar frame."""
    dtype = np.dtype(np.uint8 if bit_depth <= 8 else np.uint16)
    rows = np.frombuffer(memoryview(plane), dtype).reshape(plane.height, -1)
    return cast(Plane, (rows[::-1] if plane.line_size < 0 else rows)[:, : plane.width])


def on_grid(siting: tuple[float, float], sampling: tuple[int, int]) -> tuple[float, float]:
    """Return a siting that is named for 4:2:0 as it applies to another subsampling."""
    return siting[0] * (sampling[0] - 1), siting[1] * (sampling[1] - 1)


class Repacker:
    """Convert the frames of one stream. Holds one scaler, since FFmpeg leaks when many are created."""

    def __init__(self) -> None:
        self.reformatter = VideoReformatter()

    def planes(self, frame: VideoFrame, color: ColorTags, siting: tuple[float, float]) -> Planes | None:
        """Return a copy of a frame's samples; grey gets neutral 4:2:0 chroma. None for other formats than YUV or grey.

        siting: as for 4:2:0.
        """
        planar = planar_format(frame.format.name)
        if planar is None:
            return None
        depth, sampling = depth_of(planar), sampling_of(planar) or (2, 2)
        y, *chroma = (samples(plane, depth).copy() for plane in self.repacked(frame, planar).planes)
        u, v = chroma or [np.full_like(y[::2, ::2], 1 << depth - 1)] * 2
        return Planes(y, u, v, depth, color, sampling, on_grid(siting, sampling))

    def frame(self, planes: Planes, pix_fmt: str, alpha: Plane | None = None) -> VideoFrame:
        """Return a frame of a format with the depth and subsampling of the planes. alpha: (H, W), 8 or 16 bit."""
        planar, depth = planar_format(pix_fmt, alpha is not None), planes.bit_depth
        assert planar is not None
        frame = VideoFrame(planes.y.shape[1], planes.y.shape[0], planar)
        values = [planes.y, planes.u, planes.v]
        if alpha is not None:
            values.append(np.rint(alpha * np.float32(((1 << depth) - 1) / np.iinfo(alpha.dtype).max)))
        for plane, value in zip(frame.planes, values, strict=False):
            samples(plane, depth)[:] = value
        return self.repacked(frame, pix_fmt)

    def repacked(self, frame: VideoFrame, pix_fmt: str) -> VideoFrame:
        if frame.format.name == pix_fmt:
            return frame
        # the same matrix and range on both sides, and ones that the scaler accepts: it only moves samples
        return self.reformatter.reformat(
            frame,
            format=pix_fmt,
            src_colorspace=Colorspace.ITU709,
            dst_colorspace=Colorspace.ITU709,
            src_color_range="MPEG",
            dst_color_range="MPEG",
            interpolation=EXACT,
        )
