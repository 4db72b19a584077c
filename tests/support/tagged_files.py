"""Make photographs and videos with metadata as cameras write it, without the product's own writers."""

import io
import shutil
import struct
import subprocess
from fractions import Fraction

import av
import pytest
from PIL import Image

from tests.support.media_files import sample_image

CAPTION = "Дом бабушки, Köln".encode()
ARTIST = "山田 太郎".encode("shift_jis")
LENS = b"Sample 18-55mm"
IPTC = b"\x1c\1\x5a\0\3\x1b%G\x1c\2\x78" + len(CAPTION).to_bytes(2) + CAPTION + b"\x1c\2\x19\0\5hats!"
XMP = (
    '<?xpacket begin="\ufeff" id="W5M0MpCehiHzreSzNTczkc9d"?><x:xmpmeta xmlns:x="adobe:ns:meta/">'
    '<rdf:RDF xmlns:rdf="http://www.w3.org/1999/02/22-rdf-syntax-ns#"><rdf:Description rdf:about=""'
    ' xmlns:xmp="http://ns.adobe.com/xap/1.0/" xmlns:tiff="http://ns.adobe.com/tiff/1.0/"'
    ' xmlns:mwg-rs="http://www.metadataworkinggroup.com/schemas/regions/"'
    ' xmlns:stArea="http://ns.adobe.com/xmp/sType/Area#" xmlns:stDim="http://ns.adobe.com/xap/1.0/sType/Dimensions#"'
    ' xmp:Rating="4" xmp:Label="Zoë" tiff:Orientation="%d"><mwg-rs:Regions rdf:parseType="Resource">'
    '<mwg-rs:AppliedToDimensions stDim:w="64" stDim:h="48" stDim:unit="pixel"/><mwg-rs:RegionList><rdf:Bag><rdf:li>'
    '<rdf:Description mwg-rs:Name="Polly"><mwg-rs:Area stArea:x="0.25" stArea:y="0.125" stArea:w="0.25"'
    ' stArea:h="0.125" stArea:unit="normalized"/></rdf:Description></rdf:li></rdf:Bag></mwg-rs:RegionList>'
    '</mwg-rs:Regions></rdf:Description></rdf:RDF></x:xmpmeta><?xpacket end="w"?>'
).encode()
MDPM = bytes.fromhex("17ee8c60f84d11d98cd60800200c9a66") + b"MDPM"

needs_exiftool = pytest.mark.skipif(not shutil.which("exiftool"), reason="needs ExifTool")


def run_exiftool(*words):
    return subprocess.run(["exiftool", *map(str, words)], capture_output=True, check=True, text=True).stdout.strip()


def save_jpeg(image, **saved):
    file = io.BytesIO()
    Image.fromarray(image).save(file, "JPEG", **saved)
    return file.getvalue()


def pack_directory(order, start, entries, link=0):
    """A directory and its values, for the offset `start`. entries: tag -> text, or a type and integers."""
    table, values = struct.pack(f"{order}H", len(entries)), b""
    for tag, value in sorted(entries.items()):
        kind, *numbers = (2,) if isinstance(value, bytes) else value
        if kind == 7:
            data = numbers[0]
        elif kind == 2:
            data = value + b"\0"
        else:
            data = struct.pack(f"{order}{len(numbers)}{'H' if kind == 3 else 'I'}", *numbers)
        table += struct.pack(f"{order}HHI", tag, kind, len(data) // {3: 2, 4: 4, 5: 8}.get(kind, 1))
        if len(data) > 4:
            table += struct.pack(f"{order}I", start + 6 + 12 * len(entries) + len(values))
            values += data + bytes(len(data) % 2)
        else:
            table += data.ljust(4, b"\0")
    return table + struct.pack(f"{order}I", link) + values


def make_exif(order="<", orientation=1, padding=0):
    """A camera's EXIF block for 64 x 48 pixels: GPS, a thumbnail, and a maker note with absolute offsets."""
    thumbnail = save_jpeg(sample_image(0))
    main = {
        270: CAPTION, 271: b"Canon", 272: b"Sample One", 274: (3, orientation), 282: (5, 300, 1), 283: (5, 300, 1),
        296: (3, 2), 315: ARTIST, 0x8769: (4, 300), 0x8825: (4, 600),
    }  # fmt: skip
    note = pack_directory(order, 300 + 6 + 12 * 4 + 20, {6: b"IMG:Sample One", 0x95: LENS})
    inner = {0x9003: b"2006:05:04 13:12:11", 0x927C: (7, note), 0xA002: (3, 64), 0xA003: (3, 48)}
    gps = {1: b"N", 2: (5, 50, 1, 56, 1, 0, 1), 3: b"E", 4: (5, 6, 1, 57, 1, 0, 1)}
    small = {259: (3, 6), 274: (3, orientation), 513: (4, 900), 514: (4, len(thumbnail))}
    block = b"II*\0\x08\0\0\0" if order == "<" else b"MM\0*\0\0\0\x08"
    for start, entries, link in ((8, main, 800), (300, inner, 0), (600, gps, 0), (800, small, 0)):
        block = block.ljust(start, b"\0") + pack_directory(order, start, entries, link)
    return block.ljust(900, b"\0") + thumbnail + bytes(padding)


def pack_segment(marker, content):
    return bytes((0xFF, marker)) + (len(content) + 2).to_bytes(2) + content


def make_photo(order="<", orientation=1, exif=None, xmp=None, image=None, extra=b""):
    """A JPEG with EXIF, XMP, IPTC and a comment. extra: more segments."""
    resource = b"8BIM\4\4\0\0" + len(IPTC).to_bytes(4) + IPTC + bytes(len(IPTC) % 2)
    segments = (
        pack_segment(0xE1, b"Exif\0\0" + (make_exif(order, orientation) if exif is None else exif)),
        pack_segment(0xE1, b"http://ns.adobe.com/xap/1.0/\0" + (xmp or XMP % orientation)),
        pack_segment(0xED, b"Photoshop 3.0\0" + resource),
        pack_segment(0xFE, "Grüße".encode()),
    )
    plain = save_jpeg(sample_image(0) if image is None else image, quality=95)
    return plain[:2] + b"".join(segments) + extra + plain[2:]


def to_bcd(time):
    """Century, year, month, day, hour, minute and second; all bits set for None, as by a clock that was not set."""
    return b"\xff" * 7 if time is None else bytes.fromhex(f"{time:%Y%m%d%H%M%S}")


def encode_dv_frame():
    """One NTSC frame as FFmpeg writes it, dated 1970."""
    file = io.BytesIO()
    with av.open(file, "w", format="dv") as container:
        stream = container.add_stream("dvvideo", rate=Fraction(30000, 1001), width=720, height=480, pix_fmt="yuv411p")
        container.mux(stream.encode(av.VideoFrame.from_ndarray(sample_image(0, 480, 720))))
        container.mux(stream.encode())
    return file.getvalue()


def stamp_dv_frame(frame, time):
    _, year, month, day, hour, minute, second = to_bcd(time)
    packs = {0x62: (0x62, 0xFF, 0xC0 | day, month, year), 0x63: (0x63, 0xFF, 0x80 | second, 0x80 | minute, 0xC0 | hour)}
    data = bytearray(frame)
    for sequence in range(0, len(data), 12000):
        subcode = (sequence + 80 * block + at for block in (1, 2) for at in range(6, 54, 8))
        for at in (*subcode, *(sequence + 80 * block + at for block in (3, 4, 5) for at in range(3, 78, 5))):
            data[at : at + 5] = packs.get(data[at], data[at : at + 5])
    return bytes(data)


def make_mdpm(time, zone=0x02, tags=None):
    """The SEI of an AVCHD picture, with its start code. zone: by default one hour east."""
    digits = to_bcd(time)
    tags = {0x18: bytes([zone]) + digits[:3], 0x19: digits[3:], **(tags or {})}
    payload = MDPM + bytes([len(tags)]) + b"".join(bytes([tag]) + value for tag, value in sorted(tags.items()))
    escaped = bytearray()
    for byte in b"\5" + bytes([len(payload)]) + payload + b"\x80":
        escaped += b"\3" * (escaped.endswith(b"\0\0") and byte <= 3) + bytes([byte])
    return b"\0\0\0\1\6" + bytes(escaped)


def write_avchd(path, times, **stamp):
    """A transport stream with a stamped keyframe for each time."""
    with av.open(str(path), "w", format="mpegts") as container:
        stream = container.add_stream(
            "libx264", rate=25, width=64, height=48, options={"g": "1", "tune": "zerolatency"}
        )
        for index, time in enumerate(times):
            frame = av.VideoFrame.from_ndarray(sample_image(index))
            frame.pts = index
            (packet,) = stream.encode(frame)
            head, mark, rest = bytes(packet).rpartition(b"\0\0\1\x65")
            stamped = av.Packet(head + make_mdpm(time, **stamp) + mark + rest)
            stamped.pts = stamped.dts = packet.pts
            stamped.time_base, stamped.stream, stamped.is_keyframe = packet.time_base, stream, True
            container.mux(stamped)
    return path


def pack_box(kind, *contents):
    return (8 + sum(map(len, contents))).to_bytes(4) + kind + b"".join(contents)


def add_phone_boxes(path, *more_user_data):
    """Give a video whose index comes last a location, typed keys, a maker's box and XMP."""
    data = path.read_bytes()
    start = data.rindex(b"moov") - 4
    movie = data[start + 8 : data.rindex(b"udta") - 4]
    names = b"com.apple.quicktime.make", b"com.android.capture.fps"
    values = b"\0\0\0\1\0\0\0\0Zo\xc3\xab", b"\0\0\0\x17\0\0\0\0" + struct.pack(">f", 120)
    meta = pack_box(
        b"meta",
        pack_box(b"hdlr", bytes(8), b"mdta", bytes(13)),
        pack_box(b"keys", (2).to_bytes(8), *(pack_box(b"mdta", name) for name in names)),
        pack_box(b"ilst", *(pack_box(n.to_bytes(4), pack_box(b"data", value)) for n, value in enumerate(values, 1))),
    )
    user_data = pack_box(
        b"udta", pack_box(b"\xa9xyz", b"\0\x12\x15\xc7+50.9375+006.9603/"), pack_box(b"CNMN", b"One\0"), *more_user_data
    )
    xmp = pack_box(b"uuid", bytes.fromhex("be7acfcb97a942e89c71999491e3afac"), XMP % 1)
    path.write_bytes(data[:start] + pack_box(b"moov", movie, user_data, meta) + xmp)
    return path
