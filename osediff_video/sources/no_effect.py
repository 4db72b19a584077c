"""Report options that have no effect on a source, given what it holds."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from image_core.errors import MediaError
from osediff_video.media.demuxing.restarts import has_restarts
from osediff_video.options.video import VideoOptions
from osediff_video.shots.cuts import read_cut_list
from osediff_video.types import UPRIGHT, VideoInfo
from osediff_video.types.color import RGB


def without_effect(info: VideoInfo, options: VideoOptions, of_images: bool = False) -> Iterator[str]:
    """Yield a sentence on each option that changes nothing.

    info: as it was probed, with the time at which the source ends as its duration. of_images: a sequence or animation.
    """
    if of_images and options.deinterlace in ("fields", "film", "on"):
        yield f"--deinterlace {options.deinterlace}: without effect, images and animations are read as progressive"
    if options.keep_rotation and info.orientation == UPRIGHT:
        yield "--keep-rotation: without effect, the source has no rotation tag"
    if info.color.matrix == RGB and (options.input_matrix, options.input_range) != ("auto", "auto"):
        yield "--input-matrix and --input-range: without effect, the source is RGB"
    has_times = options.end_s is not None or options.cuts not in ("auto", "off")
    if not (has_times and info.duration_s) or has_restarts(info):  # joined recordings state the duration of one
        return
    start_s, end_s = float(options.start_s or 0), info.duration_s
    if options.end_s is not None and options.end_s > end_s + 1 / info.frame_rate:
        yield f"--end {float(options.end_s):g}: without effect, the source ends at {end_s:.6g} s"
    if options.cuts not in ("auto", "off"):
        with suppress(MediaError):  # reported by who needs the list; assembling does not
            yield from unreached_cuts(Path(options.cuts), start_s, min(end_s, float(options.end_s or end_s)))


def unreached_cuts(path: Path, start_s: float, end_s: float) -> Iterator[str]:
    """Yield a sentence if listed cuts lie outside the part that is upscaled. Raises MediaError."""
    times = [time for time in read_cut_list(path) if time]  # a list may begin with the first shot
    outside = sum(not start_s <= time <= end_s for time in times)
    if outside:
        which = "without effect, all its times" if outside == len(times) else f"{outside} of its {len(times)} times"
        yield (
            f"--cuts {path}: {which} lie outside {start_s:g} to {end_s:.6g} s; they are seconds or h:mm:ss, not frame "
            "numbers"
        )
