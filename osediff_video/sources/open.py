"""Open whatever a user names as a source of frames."""

import math
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import TYPE_CHECKING

from image_core.errors import MediaError
from osediff_video.files.disc_images import part_advice, refuse_disc
from osediff_video.files.suffixes import PIPE, is_photo
from osediff_video.media.cut import measure_rounding
from osediff_video.media.file_tags import find_made, timecode_at
from osediff_video.media.probe import as_coded, probe
from osediff_video.media.projection import read_projection
from osediff_video.media.reading.fields import Fields
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.side_data import DOLBY_VISION, find_side_data
from osediff_video.options.video import VideoOptions
from osediff_video.sources.animation import AnimationSource, is_animation
from osediff_video.sources.aspect import aspect_notes, with_aspect
from osediff_video.sources.corrections import rotated_info, with_input_color
from osediff_video.sources.cropping import choose_window, crop_notes, cropped_info, framed_images
from osediff_video.sources.detected import Detected
from osediff_video.sources.frame_list import is_sequence
from osediff_video.sources.interlacing import choose_deinterlacer, deinterlaced_info, follows_combs
from osediff_video.sources.no_effect import without_effect
from osediff_video.types import MILLISECOND, Remark, Source, VideoInfo
from osediff_video.types.color import UNSAID

if TYPE_CHECKING:
    from osediff_video.sources.folder import FolderSource


def open_source(
    path: Path,
    options: VideoOptions,
    sampled: Fields | None = None,
    detected: Detected | None = None,
    frame_suffix: str | None = None,
) -> tuple[Source, list[str]]:
    """Open what the user points at; return it with what the user should know of how it is read. Raises MediaError.

    sampled: as in `choose_deinterlacer`, for a plan that is only shown. Side data is then left to the job.
    detected: takes the place of what `deinterlace` and `crop` find when they are "auto".
    frame_suffix: of a result that is an image sequence, as in `FolderSource`.
    """
    refuse_disc(path)
    on_screen = bool(options.start_s) and (detected is None or detected.starts_on_screen)
    if is_sequence(path):
        from osediff_video.sources.folder import FolderSource

        mixed, damaged = options.size is not None, options.allow_damaged
        first_s = count_skipped(options, options.fps) / options.fps if on_screen else options.start_s
        suffix = frame_suffix if detected is None or detected.keeps_profile else None
        source = FolderSource(
            path, options.fps, first_s, options.end_s, mixed_sizes=mixed, allow_damaged=damaged, frame_suffix=suffix
        )
        whole = replace(source.info, duration_s=float((source.first + len(source.paths)) / options.fps))
        notes = [*source.notes, *without_effect(whole, options, of_images=True)]
        return with_geometry(source, notes, options, detected)
    if is_animation(path):
        animation = AnimationSource(path, options.start_s, options.end_s)
        if on_screen and animation.start_s < (animation.info.duration_s or 0):
            starts_s = (start_ms * MILLISECOND for start_ms in animation.starts_ms)
            animation.start_s = max(time_s for time_s in starts_s if time_s <= animation.start_s)
        return with_geometry(animation, [*without_effect(animation.info, options, of_images=True)], options, detected)
    info = probe(path, samples_size=detected is None or detected.samples_size)
    is_still = is_photo(path) and info.container != "apng"
    if path != PIPE and (is_still or info.container.endswith(("_pipe", "_mpf"))):  # FFmpeg's names for one image
        raise MediaError(f"{path}: is an image, not a video; use osediff-video image")
    info = with_input_color(info, options)
    notes = [part] if (part := part_advice(path)) else []
    if info.container == "mjpeg":
        notes.append(f"raw MJPEG has no frame rate: it is read at {float(info.frame_rate):g} fps")
    if path == PIPE and (options.start_s or 0) > 0:
        raise MediaError("standard input: --start needs a file")
    if path != PIPE and (made := find_made(path)):
        notes.append(Remark(f"the file says: {made}"))
    deinterlacer, found = choose_deinterlacer(info, options, sampled)
    if detected and options.deinterlace == "auto" and detected.deinterlacer != deinterlacer:
        deinterlacer = detected.deinterlacer
        found = [Remark("--deinterlace auto: the job keeps the choice that it began with")]
    watched = follows_combs(info, options)
    info = rotated_info(info, options.rotate)
    window = choose_window(info, options.crop, detected=detected)
    notes += [*found, *crop_notes(window, options.crop), *without_effect(info, options)]
    notes += aspect_notes(info, options.aspect)
    info = cropped_info(with_aspect(info, options.aspect), window)
    info = as_coded(info) if options.keep_rotation else info
    info = deinterlaced_info(info, deinterlacer) if deinterlacer else info
    info = replace(info, frame_count_estimate=frames_within(info, options))
    if path != PIPE and (sampled is None or options.strict):
        extras, timecode = find_side_data(path)
        if DOLBY_VISION in extras and info.color.transfer == UNSAID:  # profile 5: what it holds is no YCbCr
            raise MediaError(
                f"{path}: its colours are those of Dolby Vision alone and would come out green and violet; convert it "
                "first, for example with FFmpeg's filter libplacebo"
            )
        if timecode and deinterlacer:
            timecode = timecode_at(timecode, info.frame_rate / deinterlacer.rate, info.frame_rate)
        info = replace(info, extras=extras, timecode=None if options.start_s else timecode)
    if window is None and not options.rotate:
        info = replace(info, projection=read_projection(path, info.container))
    start_s, end_s = (None if time_s is None else time_s + info.begins_s for time_s in (options.start_s, options.end_s))
    video = VideoSource(
        info,
        start_s=start_s,
        end_s=end_s,
        deinterlace=deinterlacer,
        strict=options.strict,
        follows_combs=watched,
        starts_on_screen=on_screen,
    )
    return video, notes


def with_geometry(
    images: "FolderSource | AnimationSource", notes: list[str], options: VideoOptions, detected: Detected | None
) -> tuple[Source, list[str]]:
    """Return a source of images with the rotation, the aspect ratio and the crop applied, and the notes on them."""
    notes = [*notes, *aspect_notes(rotated_info(images.info, options.rotate), options.aspect)]
    source = framed_images(images, options, detected)
    return source, [*notes, *crop_notes(source.info.window, options.crop)]


def frames_within(info: VideoInfo, options: VideoOptions) -> int | None:
    """Return how many frames to expect: the video's, or the share of them in the selected part."""
    if info.frame_count_estimate is None or not info.duration_s:
        return info.frame_count_estimate
    count, rate = info.frame_count_estimate, info.frame_rate
    if abs(rate * info.duration_s - count) > 1:  # a variable rate: take its average
        rate = count / Fraction(info.duration_s)
    end = count if options.end_s is None else math.ceil(min(Fraction(count), options.end_s * rate))
    return max(1, end - count_skipped(options, rate))


def count_skipped(options: VideoOptions, rate: Fraction) -> int:
    """Return how many frames of a constant rate come before the one that is on screen at the start."""
    number = math.floor(((options.start_s or 0) + measure_rounding(rate)) * rate)
    return number if options.end_s is None else min(number, math.ceil(options.end_s * rate) - 1)


def as_sequence(source: Source) -> "FolderSource | None":
    """Return the source if it reads an image sequence. For a video, this imports no reader of images."""
    if source.info.container != "folder":
        return None
    from osediff_video.sources.folder import FolderSource

    return source if isinstance(source, FolderSource) else None
