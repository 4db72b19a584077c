"""Find the palette of a scene, and dither its frames with it."""

import math
from collections.abc import Iterable, Iterator
from fractions import Fraction
from itertools import chain

import av
import numpy as np
from av.filter import Graph
from av.filter.context import FilterContext
from av.video.frame import VideoFrame
from PIL import Image

from osediff_video.media.interlace.frames import pulled
from osediff_video.media.writing.encoder import EncoderPlan

NUMBERED = Fraction(1, 25)
"""The clock of all frames here, which have their numbers for times: filters round those of finer ones."""

PALETTE_PIXELS = 100_000
"""Of a larger, colourful frame, about so many are counted for its palette. In graphics, a sample would miss lines."""

MANY_COLORS = 256 * 4**3
"""Pillow matches colours to within 4 code values, FFmpeg exactly. With so many, a palette is no finer than that, and
FFmpeg takes over ten times as long."""


def is_colorful(frame: VideoFrame, plan: EncoderPlan) -> bool:
    return not plan.alpha and frame.to_image().getcolors(MANY_COLORS) is None


def find_palette(frames: Iterator[VideoFrame], plan: EncoderPlan) -> VideoFrame:
    first = next(frames)
    graph = Graph()
    step = max(1, math.isqrt(plan.width * plan.height // PALETTE_PIXELS)) if is_colorful(first, plan) else 1
    sampler = graph.add("scale", f"ceil(iw/{step}):ceil(ih/{step}):flags=neighbor")
    maker = graph.add("palettegen", f"reserve_transparent={int(plan.alpha)}")
    graph.link_nodes(add_video_buffer(graph, plan), sampler, maker, graph.add("buffersink")).configure()
    for frame in chain([first], frames, [None]):
        graph.vpush(frame)
    palette = graph.vpull()
    palette.pts = 0
    return palette


def dither(frames: Iterator[VideoFrame], palette: VideoFrame, plan: EncoderPlan) -> Iterator[VideoFrame]:
    """Yield the frames of a scene in its palette."""
    first = next(frames, None)
    if first is None:
        return
    scene = chain([first], frames)
    if is_colorful(first, plan):
        yield from dither_with_pillow(scene, palette)
    else:
        yield from dither_with_ffmpeg(scene, palette, plan)


def dither_with_pillow(frames: Iterable[VideoFrame], palette: VideoFrame) -> Iterator[VideoFrame]:
    colors = np.asarray(palette.to_ndarray(format="argb"), np.uint8).reshape(256, 4)
    holder = Image.new("P", (1, 1))
    holder.putpalette(colors[:, 1:].tobytes())
    for frame in frames:
        indices = np.asarray(frame.to_image().quantize(palette=holder))
        dithered = VideoFrame.from_ndarray((indices, colors), "pal8")
        dithered.pts = frame.pts
        yield dithered


def dither_with_ffmpeg(frames: Iterable[VideoFrame], palette: VideoFrame, plan: EncoderPlan) -> Iterator[VideoFrame]:
    graph = Graph()
    video = add_video_buffer(graph, plan)
    colors = graph.add_buffer(width=16, height=16, format=av.VideoFormat("bgra"), time_base=NUMBERED, name="colors")
    use = graph.add("paletteuse")
    video.link_to(use, 0, 0)
    colors.link_to(use, 0, 1)
    use.link_to(graph.add("buffersink"), 0, 0)
    graph.configure()
    colors.push(palette)
    colors.push(None)
    for frame in chain(frames, [None]):
        video.push(frame)
        yield from pulled(graph)


def add_video_buffer(graph: Graph, plan: EncoderPlan) -> FilterContext:
    pixels = av.VideoFormat(plan.pix_fmt)
    return graph.add_buffer(width=plan.width, height=plan.height, format=pixels, time_base=NUMBERED, name="video")
