"""Videos whose frames are woven of fields, made of images that are known."""

from fractions import Fraction

import av
import numpy as np

from image_core.images import resize_bicubic
from tests.support.media_files import write_video

HEIGHT, WIDTH = 96, 128
NTSC, PAL = Fraction(1001, 30000), Fraction(1, 25)


def moments(count, step=3, seed=0):
    """A camera that pans over a wall of gray: no two images are alike."""
    draw = np.random.default_rng(seed).integers(0, 256, (HEIGHT // 8, (WIDTH + count * step) // 8 + 2, 1), np.uint8)
    wall = resize_bicubic(np.repeat(draw, 3, axis=2), 8 * draw.shape[0], 8 * draw.shape[1])
    return [wall[:HEIGHT, place : place + WIDTH].copy() for place in range(0, count * step, step)]


def woven(top, bottom):
    """One frame with the even rows of one image and the odd rows of another."""
    frame = top.copy()
    frame[1::2] = bottom[1::2]
    return frame


def as_video(images, first="tff"):
    """Two images a frame, each by half of its rows."""
    return [woven(*(pair if first == "tff" else pair[::-1])) for pair in zip(images[::2], images[1::2], strict=True)]


def as_film(images, first="tff"):
    """Five frames of four images, which stay for two and three fields in turn."""
    fields = [image for number, image in enumerate(images) for image in [image] * (2 + number % 2)]
    return as_video(fields[: len(fields) // 2 * 2], first)


def write_woven(path, frames, lasts=NTSC, flag=None):
    """Write frames in full quality; with a flag for the first field as MPEG-2, whose format knows one."""
    if flag is None:
        how = {"codec": "ffv1", "pix_fmt": "yuv422p", "rate": 1 / lasts, "last_duration": 1}
        return write_video(path, list(range(len(frames))), images=frames, time_base=lasts, size=(HEIGHT, WIDTH), **how)
    with av.open(str(path), "w") as output:
        stream = output.add_stream("mpeg2video", rate=1 / lasts, options={"flags": "+ilme+ildct"})
        context = stream.codec_context
        context.width, context.height, context.pix_fmt, context.time_base = WIDTH, HEIGHT, "yuv420p", lasts
        context.qmin = context.qmax = 2
        context.thread_count = 1  # with more, this encoder may wait for itself for ever
        context.colorspace, context.color_range = 1, 1
        graph = av.filter.Graph()
        source = graph.add_buffer(width=WIDTH, height=HEIGHT, format=av.VideoFormat("yuv420p"), time_base=lasts)
        graph.link_nodes(source, graph.add("setfield", flag), graph.add("buffersink")).configure()
        for number, image in enumerate(frames):
            frame = av.VideoFrame.from_ndarray(image, "rgb24")
            frame = frame.reformat(format="yuv420p", dst_colorspace=1, src_color_range=2, dst_color_range=1)
            frame.pts = number
            graph.vpush(frame)
            ready = graph.vpull()
            ready.pict_type, ready.time_base = 0, lasts
            output.mux(stream.encode(ready))
        output.mux(stream.encode(None))
    return path
