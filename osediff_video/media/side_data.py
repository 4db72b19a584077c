"""Detect the side data of a video stream: closed captions, dynamic HDR metadata, stereo 3D."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import av
from av.packet import Packet
from av.sidedata.sidedata import Type as SideData
from av.video.frame import VideoFrame

from osediff_video.media.container import UnreadableError, open_container, readable_packets, video_stream
from osediff_video.media.demuxing.successors import decode_video
from osediff_video.media.payload import START_CODE, split_lengths
from osediff_video.media.probe import side_data

CAPTIONS = "closed captions (CEA-608/708)"
TIME_CODE = "a timecode in the frames (SMPTE 12M)"
DOLBY_VISION = "Dolby Vision metadata"
SECOND_LAYER = "a second view or layer (MV-HEVC, SHVC, or the transparency of Apple's HEVC)"
STEREO = "the description of stereo 3D"
SPHERICAL = "the description of a spherical video (360 or 180 degrees)"
STEREO_TAG = "the stereo mode of Matroska (3D)"
FRAME_METADATA = "the metadata of the frames"
UNNAMED = "side data of a kind unknown here"

NAMES = {
    SideData.A53_CC: CAPTIONS,
    SideData.S12M_TIMECODE: TIME_CODE,
    SideData.DOVI_RPU_BUFFER: DOLBY_VISION,
    SideData.DOVI_METADATA: DOLBY_VISION,
    SideData.DYNAMIC_HDR_PLUS: "HDR10+ dynamic metadata",
    SideData.DYNAMIC_HDR_VIVID: "HDR Vivid dynamic metadata",
    SideData.STEREO3D: STEREO,
    SideData.SPHERICAL: SPHERICAL,
    SideData.AMBIENT_VIEWING_ENVIRONMENT: "the ambient viewing environment (HDR)",
    SideData.ICC_PROFILE: "a colour profile (ICC)",
    SideData.AFD: "the active format description (AFD)",
    SideData.EXIF: "the EXIF data of the frames",
    SideData.LCEVC: "an enhancement layer (LCEVC)",
    SideData.THREE_D_REFERENCE_DISPLAYS: "the description of 3D reference displays",
    SideData.DETECTION_BBOXES: "bounding boxes of detected objects",
}
"""Side data of frames that means something to a viewer. Others describe an encoding, which ends with it."""
KNOWN = frozenset(SideData)
"""The kinds that this PyAV has names for. FFmpeg may be newer and give others."""

CAPTION_MARKS = (b"\xb5\x00\x31GA94\x03", b"\x00\x00\x01\xb2GA94\x03")
"""How captions begin in the packets of H.264, HEVC and AV1 (ITU-T T.35, ATSC A/53) and of MPEG-2."""

SAMPLE_FRAMES = 60
SAMPLE_PACKETS = 2000
HEVC_RPU, HEVC_ENHANCEMENT = 62, 63
"""NAL unit types in which HEVC carries Dolby Vision."""


def frame_side_data(frame: VideoFrame) -> set[str]:
    """Return the names of the side data of a decoded frame."""
    kinds = set(frame.side_data)
    unnamed = {UNNAMED} if kinds - KNOWN else set()
    return {NAMES[kind] for kind in kinds & NAMES.keys()} | unnamed


def captions_of(frame: VideoFrame) -> bytes:
    """Return the closed captions of a frame, three bytes for each pair of characters (CTA-708, cc_data).

    A deinterlaced frame has its own in `opaque`, since filters copy side data to every output frame.
    """
    return frame.opaque if isinstance(frame.opaque, bytes) else side_data(frame, SideData.A53_CC) or b""


def find_side_data(path: Path) -> tuple[tuple[str, ...], str | None]:
    """Return the side data of the first frames, sorted, and the start timecode; captions are looked for further on.

    Raises MediaError.
    """
    extras: set[str] = set()
    timecode: str | None = None
    with open_container(path) as container:
        stream = video_stream(container, path)
        codec = stream.codec_context.name
        decoded = 0
        stream.codec_context.thread_type = "AUTO"
        stream.codec_context.options = {"skip_loop_filter": "all"}  # no pixel is looked at
        with suppress(av.FFmpegError, UnreadableError):  # damage is reported by the reader
            for number, packet in enumerate(readable_packets(container, [stream])):
                extras |= packet_side_data(packet, codec, stream.codec_context.extradata or b"")
                if decoded < SAMPLE_FRAMES:
                    for frame in decode_video(packet):
                        extras |= frame_side_data(frame)
                        timecode = frame.metadata.get("timecode") if decoded == 0 else timecode
                        decoded += 1
                if number == SAMPLE_PACKETS:
                    break
        if STEREO in extras and "stereo_mode" in stream.metadata:
            extras.add(STEREO_TAG)
    return tuple(sorted(extras)), timecode


def packet_side_data(packet: Packet, codec: str, extradata: bytes) -> set[str]:
    """Return the side data that is found by parsing a packet, some of which decoders do not export."""
    data = bytes(packet)
    extras = {CAPTIONS} if any(mark in data for mark in CAPTION_MARKS) else set()
    if codec == "hevc":
        for kind, layer in hevc_units(data, extradata):
            if kind in (HEVC_RPU, HEVC_ENHANCEMENT):
                extras.add(DOLBY_VISION)
            elif layer:
                extras.add(SECOND_LAYER)
    return extras


def hevc_units(data: bytes, extradata: bytes) -> Iterator[tuple[int, int]]:
    """Yield type and layer of every NAL unit of a packet (H.265, 7.3.1.2)."""
    is_record = len(extradata) > 21 and extradata[0] == 1
    units = split_lengths(data, (extradata[21] & 3) + 1) if is_record else START_CODE.split(data)[1:]
    for unit in units:
        if len(unit) > 1:
            yield unit[0] >> 1 & 63, (unit[0] & 1) << 5 | unit[1] >> 3
