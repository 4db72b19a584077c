"""Choose between deinterlacing, inverse telecine and progressive, from the options and field detection."""

from collections import Counter
from dataclasses import replace

from osediff_video.compat.deinterlace import FORMER_AUTO
from osediff_video.compat.flagged_fields import is_flagged_and_combed
from osediff_video.media.deinterlace import Deinterlacer
from osediff_video.media.reading.fields import ENOUGH, Fields, find_fields
from osediff_video.options import VideoOptions
from osediff_video.suffixes import PIPE
from osediff_video.types import Remark, VideoInfo

TALLEST_INTERLACED = 1088
TELECINED_RATE = 29
"""Film becomes 30 fps by pulldown; for 25 fps it is only sped up."""

FIRST = {"tff": ", top field first", "bff": ", bottom field first", "auto": ""}


def choose_deinterlacer(info: VideoInfo, options: VideoOptions) -> tuple[Deinterlacer | None, list[str]]:
    """Return the deinterlacer, None for progressive video, and notes for the user.

    Raises MediaError.
    """
    option, is_piped = options.deinterlace, info.path == PIPE
    is_detected = option in ("auto", FORMER_AUTO)
    if option == "off" or (is_detected and (is_piped or info.height > TALLEST_INTERLACED)):
        return None, []
    if option == FORMER_AUTO:
        return (Deinterlacer("frames") if is_flagged_and_combed(info.path) else None), []
    fields = Fields() if is_piped else find_fields(info)
    if option == "auto":
        return as_found(info, fields)
    if option == "film":
        return Deinterlacer("film", fields.first, repeats=info.frame_rate > TELECINED_RATE), film_notes(info)
    return Deinterlacer("fields" if option == "fields" else "frames", fields.first), []


def as_found(info: VideoInfo, fields: Fields) -> tuple[Deinterlacer | None, list[str]]:
    """Return the deinterlacer for the detected field pattern, and a note that reports it."""
    # with too little motion to tell, the file's flag decides
    kinds = fields.kinds or Counter({"video" if info.interlaced else "whole": 1})
    places = kinds.total()
    others = places - kinds["whole"]
    is_alone = others == kinds["video"] == 1 < places and not info.interlaced
    if others * ENOUGH <= places or is_alone:  # one place alone deceives: text that moves up combs too
        return None, []
    method = Deinterlacer("film", fields.first, repeats=bool(kinds["film"]) and info.frame_rate > TELECINED_RATE)
    what = "telecined film" if method.repeats else "field-shifted video"
    if kinds["video"] * 2 >= places:
        method, what = Deinterlacer("fields", fields.first), "interlaced video"
    elif film_notes(info):
        method, what = Deinterlacer("fields", fields.first), f"{what} of more than 8 bits"
    largest = kinds.most_common(1)[0][1]
    share = f" in {largest} of {places} places" if largest < places else ""
    rate = f"{float(info.frame_rate * method.rate):.4g} fps"
    done = (
        f"{'inverse telecine' if method.repeats else 'field matching'} to {rate}"
        if method.kind == "film"
        else f"double-rate deinterlacing to {rate}, which takes twice as long; --deinterlace on is single-rate"
    )
    return method, [Remark(f"{what}{share}{FIRST[fields.first]}: {done}")]


def film_notes(info: VideoInfo) -> list[str]:
    """Return what is lost where fields are matched."""
    return [f"--deinterlace film reads 8 of {info.bit_depth} bits"] if info.bit_depth > 8 else []


def deinterlaced_info(info: VideoInfo, method: Deinterlacer) -> VideoInfo:
    """Return the time base, frame rate and frame count after deinterlacing."""
    count = info.frame_count_estimate
    return replace(
        info,
        time_base=info.time_base / method.finer,
        frame_rate=info.frame_rate * method.rate,
        frame_count_estimate=None if count is None else round(count * method.rate),
    )
