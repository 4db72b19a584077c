"""Export finished segments as a GIF."""

import math
from collections.abc import Iterator
from fractions import Fraction
from itertools import groupby, islice
from pathlib import Path
from typing import cast

import av
from av.container import OutputContainer
from av.filter import Graph
from av.filter.context import FilterContext
from av.video.frame import VideoFrame
from av.video.stream import VideoStream

from image_core.errors import OutputError
from osediff_video.images.conversion import convert_picture
from osediff_video.images.hdr_stills import is_like_srgb
from osediff_video.media.container import ffmpeg_name, reason
from osediff_video.media.gif_tags import GifTags, write_comment
from osediff_video.media.interlace.frames import pulled
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.frames import choose_layout, stored_frames
from osediff_video.media.writing.reencode import PassProgress
from osediff_video.media.writing.scene_colors import SceneColors
from osediff_video.media.writing.segment import Segment
from osediff_video.types import ImageArray

LEAST_DELAY, LONGEST_DELAY = 2, 65535
"""In hundredths of a second, of a GIF. Browsers show an image with less for ten."""

PALETTE_PIXELS = 100_000
"""Of a larger frame, about so many are counted for its palette."""

HUNDREDTH = Fraction(1, 100)

NUMBERED = Fraction(1, 25)
"""A clock for filters, in which frames have their numbers for times: they round those of finer ones."""


def export_gif(
    folder: Path,
    segments: list[Segment],
    plan: EncoderPlan,
    target: Path,
    tags: GifTags,
    progress: PassProgress,
) -> None:
    """Write a GIF with a palette of 256 colours for each scene, dithered. Raises OutputError.

    progress: of two passes, of which the first finds the palettes.
    """
    last = round(segments[-1].last_duration * plan.time_base * 100)
    options = {"loop": str(tags.loop), "final_delay": str(min(last, LONGEST_DELAY)) if last else "-1"}
    try:
        palettes = list(find_palettes(folder, segments, plan, progress))
        with av.open(ffmpeg_name(target), "w", format="gif", container_options=options) as output:
            stream = output.add_stream("gif", rate=plan.rate)
            stream.width, stream.height, stream.pix_fmt = plan.width, plan.height, "pal8"
            stream.codec_context.time_base = HUNDREDTH
            times = list[int]()
            frames = stored_frames(folder, segments)
            for palette, length in palettes:
                graph, video = palette_graph(plan, palette)
                for frame, pts in islice(frames, length):
                    time = round(pts * plan.time_base / HUNDREDTH)
                    if times and time - times[-1] < LEAST_DELAY:
                        continue
                    frame.pts, frame.time_base = len(times), NUMBERED
                    times.append(time)
                    video.push(in_srgb(frame, plan))
                    mux_pulled(graph, stream, output, times)
                    progress(2, len(times))
                video.push(None)
                mux_pulled(graph, stream, output, times)
            output.mux(stream.encode(None))
        write_comment(target, tags.comment)
    except (OSError, ValueError, av.FFmpegError) as error:
        raise OutputError(f"{target}: writing the GIF failed ({reason(error)})") from error


def in_srgb(frame: VideoFrame, plan: EncoderPlan) -> VideoFrame:
    """Return a stored frame in the only colours that a GIF knows, in the plan's format."""
    if is_like_srgb(plan.color):
        return frame.reformat(format=plan.pix_fmt)
    layout = choose_layout(plan)
    pixels = frame.to_ndarray(format=layout).copy()
    pixels[..., :3] = convert_picture(cast(ImageArray, pixels[..., :3]), None, plan.color, None)
    mapped = VideoFrame.from_ndarray(pixels, layout).reformat(format=plan.pix_fmt)
    mapped.pts, mapped.time_base = frame.pts, frame.time_base
    return mapped


def mux_pulled(graph: Graph, stream: VideoStream, output: OutputContainer, times: list[int]) -> None:
    for image in pulled(graph):
        assert image.pts is not None
        image.pts, image.time_base = times[image.pts], HUNDREDTH
        output.mux(stream.encode(image))


def video_buffer(graph: Graph, plan: EncoderPlan) -> FilterContext:
    return graph.add_buffer(
        width=plan.width,
        height=plan.height,
        format=av.VideoFormat(plan.pix_fmt),
        time_base=NUMBERED,
        name="video",
    )


def find_palettes(
    folder: Path, segments: list[Segment], plan: EncoderPlan, progress: PassProgress
) -> Iterator[tuple[VideoFrame, int]]:
    """Yield the palette of each scene, and its number of frames."""
    scenes = SceneColors()
    frames = (frame for frame, _ in stored_frames(folder, segments))
    step = max(1, math.isqrt(plan.width * plan.height // PALETTE_PIXELS))
    done = 0
    for _, scene in groupby(frames, scenes.find_number):
        graph = Graph()
        maker = graph.add("palettegen", f"reserve_transparent={int(plan.alpha)}")
        sampler = graph.add("scale", f"ceil(iw/{step}):ceil(ih/{step}):flags=neighbor")
        graph.link_nodes(video_buffer(graph, plan), sampler, maker, graph.add("buffersink")).configure()
        first = done
        for frame in scene:
            frame.pts, frame.time_base = done, NUMBERED
            graph.vpush(in_srgb(frame, plan))
            done += 1
            progress(1, done)
        graph.vpush(None)
        palette = graph.vpull()
        palette.pts = 0
        yield palette, done - first


def palette_graph(plan: EncoderPlan, palette: VideoFrame) -> tuple[Graph, FilterContext]:
    """Return a graph that dithers frames with a palette, and its input."""
    graph = Graph()
    video = video_buffer(graph, plan)
    colors = graph.add_buffer(width=16, height=16, format=av.VideoFormat("bgra"), time_base=NUMBERED, name="colors")
    use, sink = graph.add("paletteuse"), graph.add("buffersink")
    video.link_to(use, 0, 0)
    colors.link_to(use, 0, 1)
    use.link_to(sink, 0, 0)
    graph.configure()
    colors.push(palette)
    colors.push(None)
    return graph, video
