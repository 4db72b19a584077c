"""Choose between deinterlacing, inverse telecine and progressive, from the options and field detection."""

from collections import Counter
from dataclasses import replace
from functools import lru_cache

from osediff_video.files.suffixes import PIPE
from osediff_video.media.deinterlace import Deinterlacer
from osediff_video.media.reading.fields import ENOUGH, Fields, find_fields
from osediff_video.options.video import VideoOptions
from osediff_video.types import Remark, VideoInfo

LEAST_LINES, TALLEST_INTERLACED = 64, 1088
TELECINED_RATE = 29
"""Film becomes 30 fps by pulldown; for 25 fps it is only sped up."""

FIRST = {"tff": ", top field first", "bff": ", bottom field first", "auto": ""}


def choose_deinterlacer(
    info: VideoInfo, options: VideoOptions, sampled: Fields | None = None
) -> tuple[Deinterlacer | None, list[str]]:
    """Return the deinterlacer, None for progressive video, and notes for the user.

    sampled: what a quicker look has found. If it confirms the file's flag, the fields are not examined again.

    Raises MediaError.
    """
    option = options.deinterlace
    if option == "off" or (option == "auto" and not may_be_interlaced(info)):
        return None, []
    strict = option == "auto" and not info.interlaced
    if sampled is not None and sampled.kinds.keys() <= {"video" if info.interlaced else "whole"}:
        fields = sampled
    else:
        fields = Fields() if info.path == PIPE else detect_fields(info, info.path.stat().st_mtime_ns, strict)
    if info.first_field:  # woven frames have no flag to fall back on
        fields = replace(fields, first=info.first_field)
    if option == "auto":
        return as_found(info, fields)
    if option == "film":
        return Deinterlacer("film", fields.first, repeats=info.frame_rate > TELECINED_RATE), []
    return Deinterlacer("frames" if option == "on" else "fields", fields.first), []


@lru_cache(8)  # it takes seconds, and the web UI opens its source after each change
def detect_fields(info: VideoInfo, changed_ns: int, strict: bool) -> Fields:  # noqa: ARG001 - a key
    return find_fields(info, strict)


def may_be_interlaced(info: VideoInfo) -> bool:
    """Return whether "auto" looks at the fields of a video."""
    return info.path != PIPE and info.height <= TALLEST_INTERLACED


def follows_combs(info: VideoInfo, options: VideoOptions) -> bool:
    """Return whether a video that was found progressive is watched for interlaced parts."""
    return options.deinterlace == "auto" and may_be_interlaced(info) and info.height >= LEAST_LINES


def as_found(info: VideoInfo, fields: Fields) -> tuple[Deinterlacer | None, list[str]]:
    """Return the deinterlacer for the detected field pattern, and a note on it."""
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
        method, what = Deinterlacer("fields", fields.first, adapts=True), "interlaced video"
    largest = kinds.most_common(1)[0][1]
    share = f" in {largest} of {places} places" if largest < places else ""
    rate = f"{float(info.frame_rate * method.rate):.4g} fps"
    done = (
        f"{'inverse telecine' if method.repeats else 'field matching'} to {rate}"
        if method.kind == "film"
        else f"double-rate deinterlacing to {rate}, which takes twice as long; --deinterlace on is single-rate"
    )
    return method, [Remark(f"{what}{share}{FIRST[fields.first]}: {done}", f"deinterlacing: to {rate}")]


def deinterlaced_info(info: VideoInfo, method: Deinterlacer) -> VideoInfo:
    """Return the time base, frame rate and frame count after deinterlacing."""
    count = info.frame_count_estimate
    return replace(
        info,
        time_base=info.time_base / method.finer,
        frame_rate=info.frame_rate * method.rate,
        frame_count_estimate=None if count is None else round(count * method.rate),
    )
