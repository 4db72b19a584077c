"""Export finished segments as a GIF."""

from collections.abc import Iterable, Iterator
from fractions import Fraction
from itertools import groupby, islice
from pathlib import Path
from typing import cast

import av
from av.video.frame import VideoFrame

from image_core.errors import OutputError
from osediff_video.images.conversion import convert_picture
from osediff_video.images.hdr_stills import is_like_srgb
from osediff_video.media.container import ffmpeg_name, reason
from osediff_video.media.gif_tags import GifTags, write_comment
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.frame_files import choose_layout
from osediff_video.media.writing.frames import stored_frames
from osediff_video.media.writing.palettes import NUMBERED, dither, find_palette
from osediff_video.media.writing.reencode import PassProgress
from osediff_video.media.writing.scene_colors import SceneColors
from osediff_video.media.writing.segment import Segment
from osediff_video.types import ImageArray

LEAST_DELAY, LONGEST_DELAY = 2, 65535
"""In hundredths of a second, of a GIF. Browsers show an image with less for ten."""

HUNDREDTH = Fraction(1, 100)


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
            stream.codec_context.width = plan.width
            stream.codec_context.height = plan.height
            stream.codec_context.pix_fmt = "pal8"
            stream.codec_context.time_base = HUNDREDTH
            times = list[int]()
            frames = stored_frames(folder, segments)
            for palette, length in palettes:
                for image in dither(select_shown(islice(frames, length), plan, times), palette, plan):
                    number = cast(int, image.pts)
                    image.pts = times[number]
                    image.time_base = HUNDREDTH
                    output.mux(stream.encode(image))
                    progress(2, number + 1)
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


def select_shown(frames: Iterable[tuple[VideoFrame, int]], plan: EncoderPlan, times: list[int]) -> Iterator[VideoFrame]:
    """Yield the frames that a GIF can show, numbered by the place at which their time is appended to `times`."""
    for frame, pts in frames:
        time = round(pts * plan.time_base / HUNDREDTH)
        if not times or time - times[-1] >= LEAST_DELAY:
            frame.pts = len(times)
            frame.time_base = NUMBERED
            times.append(time)
            yield in_srgb(frame, plan)


def find_palettes(
    folder: Path, segments: list[Segment], plan: EncoderPlan, progress: PassProgress
) -> Iterator[tuple[VideoFrame, int]]:
    """Yield the palette of each scene, and its number of frames."""
    done = 0

    def count(scene: Iterable[VideoFrame]) -> Iterator[VideoFrame]:
        nonlocal done
        for frame in scene:
            frame.pts = done
            frame.time_base = NUMBERED
            yield in_srgb(frame, plan)
            done += 1
            progress(1, done)

    frames = (frame for frame, _ in stored_frames(folder, segments))
    for _, scene in groupby(frames, SceneColors().find_number):
        first = done
        yield find_palette(count(scene), plan), done - first
