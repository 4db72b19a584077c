"""Decide how images are made of a video's fields, and say what was found."""

from collections import Counter
from dataclasses import replace

from osediff_video.media.deinterlace import Weave
from osediff_video.media.reading.fields import ENOUGH, Fields, find_fields
from osediff_video.media.reading.flagged_fields import is_flagged_and_combed
from osediff_video.options import FORMER_AUTO, VideoOptions
from osediff_video.suffixes import PIPE
from osediff_video.types import VideoInfo

TALLEST_INTERLACED = 1088
TELECINED_RATE = 29
"""Film becomes 30 frames a second by repetition; at 25 it only runs faster."""

FIRST = {"tff": ", top field first", "bff": ", bottom field first", "auto": ""}


def choose_weave(info: VideoInfo, options: VideoOptions) -> tuple[Weave | None, list[str]]:
    """Return how to make images of the fields, None where frames are whole, and what the user should know.

    Raises MediaError.
    """
    option, is_piped = options.deinterlace, info.path == PIPE
    may_be_whole = option in ("auto", FORMER_AUTO)
    if option == "off" or (may_be_whole and (is_piped or info.height > TALLEST_INTERLACED)):
        return None, []
    if option == FORMER_AUTO:
        return (Weave("frames") if is_flagged_and_combed(info.path) else None), []
    fields = Fields() if is_piped else find_fields(info)
    if option == "auto":
        return as_found(info, fields)
    if option == "film":
        return Weave("film", fields.first, repeats=info.frame_rate > TELECINED_RATE), film_notes(info)
    return Weave("fields" if option == "fields" else "frames", fields.first), []


def as_found(info: VideoInfo, fields: Fields) -> tuple[Weave | None, list[str]]:
    """Return the treatment that suits what was found, and say it in a sentence."""
    # where too little moves to tell, the file has the word
    kinds = fields.kinds or Counter({"video" if info.interlaced else "whole": 1})
    places = kinds.total()
    others = places - kinds["whole"]
    is_alone = others == kinds["video"] == 1 < places and not info.interlaced
    if others * ENOUGH <= places or is_alone:  # one place alone deceives: text that moves up combs too
        return None, []
    weave = Weave("film", fields.first, repeats=bool(kinds["film"]) and info.frame_rate > TELECINED_RATE)
    what = "telecined film" if weave.repeats else "field-shifted video"
    if kinds["video"] * 2 >= places:
        weave, what = Weave("fields", fields.first), "interlaced video"
    elif film_notes(info):
        weave, what = Weave("fields", fields.first), f"{what} of more than 8 bits"
    largest = kinds.most_common(1)[0][1]
    share = f" in {largest} of {places} places" if largest < places else ""
    rate = f"{float(info.frame_rate * weave.rate):.4g} fps"
    done = (
        f"{'inverse telecine' if weave.repeats else 'field matching'} to {rate}"
        if weave.kind == "film"
        else f"double-rate deinterlacing to {rate}, which takes twice as long; --deinterlace on is single-rate"
    )
    return weave, [f"{what}{share}{FIRST[fields.first]}: {done}"]


def film_notes(info: VideoInfo) -> list[str]:
    """Return what is lost where fields are matched."""
    return [f"--deinterlace film reads 8 of {info.bit_depth} bits"] if info.bit_depth > 8 else []


def woven(info: VideoInfo, weave: Weave) -> VideoInfo:
    """Return the facts of a video whose frames become the images that `weave` makes."""
    count = info.frame_count_estimate
    return replace(
        info,
        time_base=info.time_base / weave.finer,
        frame_rate=info.frame_rate * weave.rate,
        frame_count_estimate=None if count is None else round(count * weave.rate),
    )
