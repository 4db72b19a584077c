"""Let FFmpeg decode the colours of Apple's transparent HEVC, whose description of the alpha layer it refuses."""

from av.video.stream import VideoStream

VPS_AT = 28
"""Where the first parameter set begins in an HEVC configuration record (ISO 14496-15, 8.3.3.1)."""

VPS_HEADER = b"\x40\x01"
LAYERS_MASK = 0x03F0
"""Of vps_max_layers_minus1, in the two bytes after the header (H.265, 7.3.2.1)."""


def hide_unreadable_layers(stream: VideoStream) -> None:
    """Declare only the base layer to a stream's decoder, if it refuses the others."""
    context = stream.codec_context
    record = context.extradata or b""
    if context.name != "hevc" or context.is_open or not record.startswith(VPS_HEADER, VPS_AT):
        return
    at = VPS_AT + len(VPS_HEADER)
    flags = int.from_bytes(record[at : at + 2])
    if flags & LAYERS_MASK and not stream.codec_context.format:  # which FFmpeg knows once it has read the headers
        context.extradata = record[:at] + (flags & ~LAYERS_MASK).to_bytes(2) + record[at + 2 :]
