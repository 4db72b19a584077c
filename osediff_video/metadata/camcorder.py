"""Read when and where a camcorder recorded, from the packs of a DV frame or the MDPM message of an AVCHD picture."""

import struct
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from statistics import mode

DIF_BYTES, SEQUENCE_BYTES = 80, 12000
DV_DATE, DV_TIME = 0x62, 0x63
DV_PACKS = (
    *(block * DIF_BYTES + 3 + 5 * number for block in (3, 4, 5) for number in range(15)),
    *(block * DIF_BYTES + 6 + 8 * number for block in (1, 2) for number in range(6)),
)
"""Where a DIF sequence holds packs of five bytes: in its VAUX blocks and in its subcode (IEC 61834)."""

MDPM = bytes.fromhex("17ee8c60f84d11d98cd60800200c9a66") + b"MDPM"
MDPM_BYTES = 2048
DATE, TIME, LATITUDE, LONGITUDE, ALTITUDE, MAKE, MODEL = 0x18, 0x19, 0xB1, 0xB5, 0xB9, 0xE0, 0xE4
SETTINGS = {0x70, 0x71, *range(0xA0, 0xB0)}
MAKERS = {b"\x01\x03": "Panasonic", b"\x01\x08": "Sony", b"\x10\x11": "Canon", b"\x11\x04": "JVC"}
FIRST_YEAR = 1980
"""An earlier date is that of a clock at zero, such as the 1970 that FFmpeg writes."""


@dataclass(frozen=True)
class Stamp:
    """Hold what one frame says about its recording.

    time: None if the clock was not set; without a time zone if the camcorder states none. location: by ISO 6709.
    has_settings: it also states exposure, white balance or the like.
    """

    time: datetime | None
    location: str | None = None
    make: str | None = None
    model: str | None = None
    has_settings: bool = False


def read_dv_stamp(frame: bytes) -> Stamp | None:
    """Return the stamp of a DV frame; None if it has no date pack, as after a conversion from analogue."""
    date = find_pack(frame, DV_DATE)
    time = find_pack(frame, DV_TIME)
    if date is None or time is None:
        return None
    century = 0x19 if date[4] >= 0x70 else 0x20
    digits = century, date[4], date[3] & 0x1F, date[2] & 0x3F, time[4] & 0x3F, time[3] & 0x7F, time[2] & 0x7F
    return Stamp(parse_time(bytes(digits)))


def find_pack(frame: bytes, kind: int) -> bytes | None:
    """Return the commonest of a frame's copies of a pack, since a dropout may spoil some."""
    sequences = range(0, len(frame) - 6 * DIF_BYTES + 1, SEQUENCE_BYTES)
    places = (sequence + at for sequence in sequences for at in DV_PACKS)
    return mode([frame[at : at + 5] for at in places if frame[at] == kind] or [None])


def parse_time(digits: bytes) -> datetime | None:
    """Return the time of seven bytes in binary-coded decimal, from the century to the second; None if it is none."""
    try:
        century, year, month, day, hour, minute, second = (int(f"{byte:x}") for byte in digits)
        time = datetime(100 * century + year, month, day, hour, minute, second)
    except ValueError:
        return None
    return time if FIRST_YEAR <= time.year < FIRST_YEAR + 100 else None


def read_avchd_stamp(packet: bytes) -> Stamp | None:
    """Return the stamp of an H.264 packet; None if it has no MDPM message with a date."""
    start = packet.find(MDPM)
    if start < 0:
        return None
    message = packet[start + len(MDPM) : start + MDPM_BYTES].replace(b"\0\0\3", b"\0\0")  # emulation prevention
    count = min(int.from_bytes(message[:1]), (len(message) - 1) // 5)
    tags = {message[at]: message[at + 1 : at + 5] for at in range(1, 5 * count, 5)}
    if DATE not in tags:
        return None
    time = parse_time(tags[DATE][1:] + tags.get(TIME, b""))
    make = MAKERS.get(tags.get(MAKE, b"")[:2])
    model = b"".join(tags.get(MODEL + part, b"") for part in range(3)).partition(b"\0")[0].decode("latin-1")
    return Stamp(
        time and time.replace(tzinfo=parse_zone(tags[DATE][0])),
        read_location(tags),
        make,
        model if make == "Sony" and model and model.isprintable() else None,
        bool(SETTINGS & tags.keys()),
    )


def parse_zone(code: int) -> timezone | None:
    """Return the time zone of a sign bit and a number of half hours."""
    half_hours = code & 0x1F
    if half_hours > 28:  # all bits are set where it is unknown
        return None
    return timezone(timedelta(minutes=30 * half_hours) * (-1 if code & 0x20 else 1))


def read_location(tags: dict[int, bytes]) -> str | None:
    latitude = read_angle(tags, LATITUDE, {b"N": 1, b"S": -1})
    longitude = read_angle(tags, LONGITUDE, {b"E": 1, b"W": -1})
    if latitude is None or longitude is None or abs(latitude) > 90 or abs(longitude) > 180:
        return None
    height = read_ratio(tags.get(ALTITUDE + 1))
    sign = "-" if any(tags.get(ALTITUDE, b"")) else "+"
    altitude = "" if height is None else f"{sign}{height:07.3f}"
    return f"{latitude:+010.6f}{longitude:+011.6f}{altitude}/"


def read_angle(tags: dict[int, bytes], first: int, signs: dict[bytes, int]) -> float | None:
    """Return the degrees of four tags: the hemisphere, degrees, minutes and seconds."""
    sign = signs.get(tags.get(first, b"")[:1])
    degrees, minutes, seconds = (read_ratio(tags.get(first + part)) for part in (1, 2, 3))
    if sign is None or degrees is None or minutes is None or seconds is None:
        return None
    return sign * (degrees + minutes / 60 + seconds / 3600)


def read_ratio(value: bytes | None) -> float | None:
    numerator, denominator = struct.unpack(">HH", value or bytes(4))
    return numerator / denominator if denominator else None
