"""Decide which tags of a file its copy can hold, by trial."""

import io
import re
from fractions import Fraction
from pathlib import Path

import av
from av.container import OutputContainer
from av.video.stream import VideoStream

from osediff_video.images.record import find_record
from osediff_video.media.container import open_container
from osediff_video.media.yuv import black_frame

STATISTICS = ("BPS", "DURATION", "NUMBER_OF_", "_STATISTICS_", "ENCODER", "ALPHA_MODE")
"""Tags that describe the encoding of the source and would lie about the result."""

OF_MP4 = ("MAJOR_BRAND", "MINOR_VERSION", "COMPATIBLE_BRANDS", "HANDLER_NAME", "VENDOR_ID")
"""Tags that describe an MP4 as a file; in another container they mean nothing."""

THREE_LETTERS: dict[str, str] = dict(
    re.findall(
        r"(\w\w):(\w{3})",
        "ar:ara bg:bul ca:cat cs:ces da:dan de:deu el:ell en:eng es:spa et:est fa:fas fi:fin fr:fra he:heb hi:hin "
        "hr:hrv hu:hun id:ind is:isl it:ita ja:jpn ko:kor lt:lit lv:lav ms:msa nb:nob nl:nld no:nor pl:pol pt:por "
        "ro:ron ru:rus sk:slk sl:slv sr:srp sv:swe ta:tam te:tel th:tha tr:tur uk:ukr ur:urd vi:vie zh:zho",
    )
)
"""Languages as MP4 and MOV know them (ISO 639-2), by the two letters that others begin with: pt-BR."""

QUICKTIME_LANGUAGE = {"deu": "ger", "nld": "dut", "zho": "chi", "ell": "gre", "ces": "cze", "ron": "rum", "fas": "per"}
"""QuickTime knows languages by their bibliographic codes only."""

SAME_RATE = Fraction(1, 50)

MEANINGS = {
    r"creation_?(?:time|date)": "the recording date",
    "location": "the location",
    r"(?:^|\.)(?:make|model|manufacturer)$": "the camera's name",
}
"""What users call the tags whose names match."""


def carried_tags(tags: dict[str, str], container_format: str) -> dict[str, str]:
    """Return the tags of a file or stream that still hold for the result, by their container's names."""
    is_mp4 = container_format in ("mp4", "mov")
    skipped = STATISTICS + OF_MP4[: 3 if is_mp4 else None]
    carried = {key: value for key, value in tags.items() if not key.upper().startswith(skipped)}
    if not is_mp4 and "name" in carried:
        carried["title"] = carried.pop("name")
    if is_mp4 and "language" in carried:
        short = re.split("[-_]", carried["language"].lower())[0]
        carried["language"] = THREE_LETTERS.get(short, short)
    if container_format == "mov" and carried.get("language") in QUICKTIME_LANGUAGE:
        carried["language"] = QUICKTIME_LANGUAGE[carried["language"]]
    return carried


def timecode_at(timecode: str, before: Fraction, now: Fraction | None) -> str:
    """Return the time code of the same moment at another rate: 01:00:00:12 at 25 is 01:00:00:24 at 50."""
    match = re.fullmatch(r"(\d\d:\d\d:\d\d)([:;.])(\d\d)", timecode)
    if match is None or not now or abs(now / before - 1) < SAME_RATE:
        return timecode
    mark = match[2] if now.denominator > 1 and round(now) % 30 == 0 else ":"  # only multiples of 29.97 drop numbers
    return f"{match[1]}{mark}{int(int(match[3]) * now / before):02}"


def find_made(path: Path) -> str | None:
    """Return what the file says that was done with it by an earlier run. Raises MediaError."""
    with open_container(path, packets_only=True) as container:
        return find_record("\n".join(container.metadata.values()))


def lost_tags(tags: dict[str, str], source_format: str, container_format: str) -> list[str]:
    """Return the tags of a file that a result of this format will not have, in words."""
    if container_format in ("mp4", "mov"):  # they hold tags of any name
        return []
    tags = carried_tags(tags, container_format)
    if container_format == "gif":
        keys = sorted(tags.keys() - ({"comment"} if source_format == "gif" else set()))
    else:
        keys = missing_tags(tags, container_format)
    return list(dict.fromkeys(map(name_tag, keys)))


def name_tag(key: str) -> str:
    return next((words for pattern, words in MEANINGS.items() if re.search(pattern, key.lower())), key)


def missing_tags(tags: dict[str, str], container_format: str) -> list[str]:
    """Return which tags cannot be read back from a file of one black image with all of them."""
    written = io.BytesIO()
    try:
        with av.open(written, "w", format=container_format) as output:
            write_image(output, tags)
        written.seek(0)
        with av.open(written) as result:
            kept = {key.lower() for key in result.metadata}
    except av.FFmpegError, ValueError:
        return sorted(tags)
    return sorted(key for key in tags if key.lower() not in kept)


def write_image(output: OutputContainer, tags: dict[str, str]) -> None:
    stream = output.add_stream("libvpx-vp9" if output.format.name == "webm" else "mpeg4", rate=25)
    assert isinstance(stream, VideoStream)
    stream.codec_context.width = stream.codec_context.height = 16
    output.metadata.update(tags)
    frame = black_frame(16)
    frame.pts = 0
    output.mux(stream.encode(frame))
    output.mux(stream.encode(None))
