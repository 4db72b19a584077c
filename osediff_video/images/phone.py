"""Find what phones put behind a photo: a moving part, an HDR gain map.

In a JPEG the XMP says how long they are. Neither changes with the image's size,
so that another JPEG takes them as they are: https://developer.android.com/media/platform/motion-photo-format.
"""

import io
import re
from dataclasses import dataclass
from itertools import takewhile

from osediff_video.images.multi_picture import START, appended_images, end_of_jpeg, segments
from osediff_video.images.record import CREDENTIALS
from osediff_video.metadata.boxes import locate_boxes

GAIN_MAP, MOVING_PART = "its HDR gain map", "its moving part"
DEPTH_MAP, PREVIEW = "its depth map", "its preview image"
TRAILER = "data appended by a camera or an editor, which may hold captions"
JPEG_START = re.compile(rb"\xd8\xff[\xc4\xdb\xe0\xe1]")
"""Without the first byte, which Sony and Minolta overwrite."""

MOTION_CLAIMS = rb"\w+:(?:MotionPhoto|MicroVideo)\w*"
CLAIMS = rb"hdrgm:\w+|HDRGainMap:\w+|" + MOTION_CLAIMS
"""Properties in XMP that are untrue without what they describe."""

DIRECTORY = rb"(?s)<(G?Container:Directory)\b.*?</\1>"
ISO_GAIN_MAP = b"urn:iso:std:iso:ts:21496:-1"
GAIN_MAP_SIGNS = re.compile(rb"hdrgm:Version|HDRGainMap:|aux:hdrgainmap|" + ISO_GAIN_MAP)


@dataclass(frozen=True)
class Attached:
    """Hold what lies behind an image.

    names: what it is. data: as it stands there; nothing where it cannot go on. segment: of the image's own header,
    which announces an ISO gain map. video: the moving part as a file of its own.
    """

    names: tuple[str, ...] = ()
    data: bytes = b""
    segment: bytes = b""
    video: bytes = b""


NOTHING = Attached()


def find_attached(data: bytes, xmp: bytes | None, turned: bool, known: tuple[str, ...] = ()) -> Attached:
    """Return what lies behind an image. turned: the image was, so that a depth map no longer fits. known: names."""
    is_jpeg = data.startswith(START)
    said, behind = xmp or b"", data[end_of_jpeg(data) :] if is_jpeg else b""
    images = appended_images(behind)
    names = [*known]
    # Apple and ISO 21496-1 name the gain map in its own header only
    if GAIN_MAP not in names and any(GAIN_MAP_SIGNS.search(part) for part in (said, *(behind[a:b] for a, b in images))):
        names.append(GAIN_MAP)
    if re.search(rb"(?:MotionPhoto|MicroVideo)(?:=[\"']|>)1", said) or b"MotionPhoto_Data" in behind:
        names.append(MOVING_PART)
    if not names and behind.strip(b"\0\xff") and CREDENTIALS not in behind:
        names.append(name_trailer(data, behind))
    video = find_video(behind if is_jpeg else data[8:]) if MOVING_PART in names else b""
    if not names or PREVIEW in names or (turned and DEPTH_MAP in names):
        return Attached(tuple(names), video=video)
    found = (data[start:end] for _, start, end in (segments(data) if is_jpeg else ()))
    return Attached(
        tuple(names), behind, next((part for part in found if part.startswith(ISO_GAIN_MAP, 4)), b""), video
    )


def find_video(data: bytes) -> bytes:
    """Return the first MP4 or MOV file in some data, without what follows it."""
    for found in re.finditer(rb"\0\0\0.ftyp", data, re.DOTALL):
        rest = data[found.start() :]
        boxes = list(takewhile(lambda box: box.kind.isalnum(), locate_boxes(io.BytesIO(rest))))
        if {b"moov", b"mdat"} <= {box.kind for box in boxes}:
            return rest[: max(box.end for box in boxes if box.kind in (b"moov", b"mdat"))]
    return b""


def name_trailer(data: bytes, behind: bytes) -> str:
    """Return what lies behind a JPEG. A preview is found by offsets into the source, so it cannot go on."""
    if b"Container:Directory" in data:
        return DEPTH_MAP
    is_of_samsung = behind.endswith(b"SEFT")  # its offsets count from the end
    return PREVIEW if JPEG_START.search(behind) and not is_of_samsung else TRAILER


def without_claims(xmp: bytes | None) -> bytes | None:
    """Return the packet without what it says of parts that are left out."""
    if xmp is None:
        return None
    return remove_properties(re.sub(DIRECTORY, b"", xmp), CLAIMS)


def claim_only_gain_map(xmp: bytes) -> bytes:
    """Do as `without_claims` for all parts but the gain map."""

    def keep_if_needed(item: re.Match[bytes]) -> bytes:
        return item[0] if re.search(rb"Semantic(?:=[\"']|>)(?:Primary|GainMap)", item[0]) else b""

    xmp = re.sub(DIRECTORY, lambda found: re.sub(rb"(?s)<rdf:li\b.*?</rdf:li>", keep_if_needed, found[0]), xmp)
    return remove_properties(xmp, MOTION_CLAIMS)


def remove_properties(xmp: bytes, names: bytes) -> bytes:
    xmp = re.sub(rb"<(" + names + rb")\b[^>]*(?:/>|>.*?</\1>)", b"", xmp, flags=re.DOTALL)
    return re.sub(rb"\s(?:" + names + rb")=(?:\"[^\"]*\"|'[^']*')", b"", xmp)
