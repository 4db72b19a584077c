"""Read the facts about a video from its header and its first frame."""

import itertools
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np
from av.container import InputContainer
from av.sidedata.sidedata import Type as SideData
from av.video.frame import VideoFrame
from av.video.stream import VideoStream
from numpy.typing import NDArray

from image_core.errors import MediaError
from image_core.storage.reading import suppress_damage
from osediff_video.files.suffixes import PIPE
from osediff_video.media.accessors import read_rational
from osediff_video.media.color import guess_matrix, is_rgb
from osediff_video.media.container import (
    find_leaders,
    open_container,
    pipe_advice,
    readable_packets,
    reason,
    ticks,
    video_stream,
)
from osediff_video.media.demuxing.timeline import FALLBACK_RATE, frame_rate
from osediff_video.media.demuxing.track_header import chroma_siting, cropping
from osediff_video.media.file_end import end_of, tagged_duration
from osediff_video.media.frame_size import RESIZABLE, find_usual_picture
from osediff_video.media.interlace.field_pictures import find_parity
from osediff_video.media.yuv import sampling_of
from osediff_video.types import UPRIGHT, ColorTags, Light, Orientation, VideoInfo
from osediff_video.types.color import BT709, RGB, UNSAID

ALPHA_FRAMES, RATE_PACKETS = 200, 200
ALWAYS_ALPHA = ("rgba", "bgra", "argb", "abgr")
"""Formats in which GIF, PNG, QuickTime Animation and RGB32 come whether anything is transparent or not."""

STREAMED, MICROSECONDS = ("mpegts", "mpeg", "flv", "wtv"), 1_000_000
"""Formats of what was cut out of a stream: their clock began at another time, up to 26 hours before."""

LATE_START_S = Fraction(1, 10)
"""Reordered frames and the priming of audio delay the first frame by less."""

TAIL_S = 10
"""So much of a file's end is read where seeking beyond it finds nothing, as in FLV without an index."""

ONE = 1 << 16
QUARTER_TURNS = {
    90: (0, -ONE, 0, ONE, 0, 0, 0, 0, 1 << 30),
    180: (-ONE, 0, 0, 0, -ONE, 0, 0, 0, 1 << 30),
    270: (0, ONE, 0, -ONE, 0, 0, 0, 0, 1 << 30),
}
"""Display matrices of counter-clockwise turns."""

STEREO_PACKING = {
    **dict.fromkeys(("left_right", "right_left", "col_interleaved_lr", "col_interleaved_rl"), Fraction(2)),
    **dict.fromkeys(("top_bottom", "bottom_top", "row_interleaved_lr", "row_interleaved_rl"), Fraction(1, 2)),
}
"""Views across / views down, by Matroska's stereo mode."""

PHONE_TAGS = ("com.android.", "com.apple.quicktime.model")

ALPHA_DECODER = {"vp8": "libvpx", "vp9": "libvpx-vp9"}
"""FFmpeg's own decoders of these drop the alpha plane that the tag `alpha_mode` announces."""


def probe(path: Path, samples_size: bool = True) -> VideoInfo:
    """Open the video and decode its first frame. Raises MediaError.

    samples_size: if the size changes, describe the one that lasts longest in place of the first.
    """
    with open_container(path) as container:
        stream = video_stream(container, path)
        context = stream.codec_context
        said = int(context.colorspace), int(context.color_primaries), int(context.color_trc)  # before it decodes
        hidden_alpha = announces_alpha(stream) and stream.codec_context.name in ALPHA_DECODER
        frame = first_frame(container, stream, path)
        begins_s = Fraction(0) if frame.pts is None else frame.pts * ticks(stream)
        duration_s = video_duration(container, stream, path, begins_s)
        matrix = display_matrix(frame)
        orientation = orientation_of(matrix) if matrix else UPRIGHT
        crop = cropping(stream)
        alpha = hidden_alpha or uses_alpha(container, stream, frame)
        rate = frame_rate(stream) if stream.average_rate or path == PIPE else counted_rate(container, stream)
        if (
            container.format.name == "gif"
            and path != PIPE
            and (shown_s := measure_gif(path)) - Fraction(duration_s or 0) > ticks(stream)
        ):
            duration_s = float(shown_s)
            rate = stream.frames / shown_s or rate
        count = stream.frames or (round(duration_s * rate) if duration_s else None)
        usual = None
        if samples_size and path.is_file() and context.name in RESIZABLE:
            usual = find_usual_picture(path, frame, begins_s, duration_s)
        frame = usual.frame if usual else frame
        first_field = find_parity(frame, context.name)
        fields = 2 if first_field else 1  # in a frame
        width = frame.width - crop.left - crop.right
        height = fields * frame.height - crop.top - crop.bottom
        ratio, view_aspect = aspect_ratios(stream, width, height)
        usual_aspect = Fraction(usual.aspect or 1) if usual else None
        ratio = usual_aspect or ratio
        rate /= fields
        color = color_tags(frame, float(rate), said)
        return VideoInfo(
            path=path,
            width=height if orientation.transpose else width,
            height=width if orientation.transpose else height,
            time_base=ticks(stream),
            frame_rate=rate,
            frame_count_estimate=count and -(-count // fields),
            duration_s=duration_s,
            bit_depth=max(component.bits for component in frame.format.components),
            color=color,
            siting=chroma_siting(stream, color.full_range),
            sample_aspect_ratio=1 / ratio if orientation.transpose else ratio,
            view_aspect=view_aspect,
            has_aspect_tag=bool(stream.sample_aspect_ratio or stream.codec_context.sample_aspect_ratio),
            is_from_phone=is_from_phone(container, stream),
            orientation=orientation,
            display_matrix=matrix,
            pix_fmt=frame.format.name,
            codec=stream.codec_context.name,
            container=container.format.name,
            alpha=alpha,
            blank_alpha=not alpha and alpha_of(frame) is not None and not has_opacity(frame),
            crop=crop,
            light=light_of(frame),
            interlaced=frame.interlaced_frame,
            usual_aspect=usual_aspect,
            first_field=first_field,
            begins_s=begins_s,
            zero_s=Fraction(container.start_time or 0, MICROSECONDS)
            if container.format.name in STREAMED
            else Fraction(0),
        )


def is_from_phone(container: InputContainer, stream: VideoStream) -> bool:
    """Return whether a file has a phone's tags, or the track name by which early Android phones are known."""
    has_tags = any(key.lower().startswith(PHONE_TAGS) for key in container.metadata)
    is_3gp = container.metadata.get("major_brand", "").startswith("3g")
    return has_tags or is_3gp or stream.metadata.get("handler_name") == "VideoHandle"


def measure_gif(path: Path) -> Fraction:
    """Return the seconds for which a browser plays a GIF, which FFmpeg's header does not say."""
    with open_container(path, packets_only=True) as container:
        return max(map(end_of, readable_packets(container, [video_stream(container, path)])))


def as_coded(info: VideoInfo) -> VideoInfo:
    """Return the facts of a video that is read without being turned upright."""
    if info.orientation.transpose:
        info = replace(info, width=info.height, height=info.width, sample_aspect_ratio=1 / info.sample_aspect_ratio)
    return replace(info, orientation=UPRIGHT)


def aspect_ratios(stream: VideoStream, width: int, height: int) -> tuple[Fraction, Fraction | None]:
    """Return the sample aspect ratio of coded frames, and the display aspect ratio of one view of stereo 3D."""
    own = max(read_rational(stream.codec_context.sample_aspect_ratio), Fraction(0)) or Fraction(1)
    stated = max(read_rational(stream.sample_aspect_ratio), Fraction(0))  # players trust the container first
    packing = STEREO_PACKING.get(stream.metadata.get("stereo_mode", ""))
    if packing and stated:  # FFmpeg has multiplied Matroska's display size by the packing
        return own, stated * width / height / packing
    return stated or own, None


def counted_rate(container: InputContainer, stream: VideoStream) -> Fraction:
    """Return the rate of a file that does not say it.

    FFmpeg takes the smallest step between two images for the usual one: a millisecond, where a browser or a screen
    recorder stored when each one came.
    """
    guess = frame_rate(stream)
    packets = itertools.islice(readable_packets(container, [stream]), RATE_PACKETS)
    stamps = [packet.dts if packet.pts is None else packet.pts for packet in packets]
    times = sorted(stamp for stamp in stamps if stamp is not None)
    if len(times) < 2 or times[0] == times[-1]:
        return min(guess, FALLBACK_RATE)
    counted = (len(times) - 1) / ((times[-1] - times[0]) * ticks(stream))
    # a packet may be one of two fields
    return guess if guess < 2 * counted else Fraction(round(counted)) if counted > 5 else counted.limit_denominator(100)


def first_frame(container: InputContainer, stream: VideoStream, path: Path) -> VideoFrame:
    """Return the first frame that decodes; damaged packets before it are skipped."""
    error: av.FFmpegError | None = None
    for packet in readable_packets(container, [stream]):
        try:
            for frame in stream.decode(packet):
                return frame
        except av.InvalidDataError as caught:
            error = caught
        except av.FFmpegError as caught:
            error = caught
            break
    if error is None:
        raise MediaError(f"{path}: holds no frame that can be decoded; it is cut off or damaged")
    name = stream.codec_context.name
    raise MediaError(
        f"{path}: the first frame cannot be decoded ({name}: {reason(error)}){pipe_advice(path)}"
    ) from error


def announces_alpha(stream: VideoStream) -> bool:
    """Return whether VP8 or VP9 hides an alpha plane beside its images."""
    return any(key.lower() == "alpha_mode" and value == "1" for key, value in stream.metadata.items())


def alpha_of(frame: VideoFrame) -> NDArray[Any] | None:
    """Return the alpha channel of a frame, in any depth; None where the format has none."""
    index = next((n for n, component in enumerate(frame.format.components) if component.is_alpha), None)
    if index is None:
        return None
    if len(frame.planes) == len(frame.format.components) > 1:
        plane, deep = frame.planes[index], frame.format.components[index].bits > 8
        return np.frombuffer(memoryview(plane), np.uint16 if deep else np.uint8).reshape(plane.height, -1)[
            :, : plane.width
        ]
    return frame.to_ndarray(format="rgba")[..., 3]


def is_transparent(frame: VideoFrame) -> bool:
    """Return whether something of the frame is seen through, and something seen.

    Many formats always have alpha, and what nobody wrote there is all 0: the fourth byte of RGB32 in AVI.
    """
    alpha = alpha_of(frame)
    if alpha is None:
        return False
    bits = next(component.bits for component in frame.format.components if component.is_alpha)
    most = (1 << (bits if len(frame.planes) > 1 else 8)) - 1
    return bool(alpha.min() < most and alpha.max() > 0)


def uses_alpha(container: InputContainer, stream: VideoStream, first: VideoFrame) -> bool:
    """Return whether transparency means something in one of the first 200 frames.

    first: the first of them, decoded before. A format that can do without alpha has it on purpose, also where it is
    opaque, unless nothing would be seen.
    """
    means = is_transparent if first.format.name in ALWAYS_ALPHA else has_opacity
    if alpha_of(first) is None or means(first):
        return alpha_of(first) is not None
    with suppress_damage(av.FFmpegError, MediaError):  # damage is reported by the reader
        frames = (frame for packet in readable_packets(container, [stream]) for frame in stream.decode(packet))
        return any(means(frame) for frame in itertools.islice(frames, ALPHA_FRAMES))
    return False


def has_opacity(frame: VideoFrame) -> bool:
    alpha = alpha_of(frame)
    return alpha is not None and bool(alpha.any())


def video_duration(
    container: InputContainer, stream: VideoStream, path: Path, begins_s: Fraction = Fraction(0)
) -> float | None:
    """Return the length of the video itself in seconds; that of the file is the length of its longest stream.

    begins_s: time of the first frame. If that is late, headers and tags give the length or the end, by the muxer.
    """
    if stream.index in find_leaders(container):  # it ends where the codec changes
        return container.duration and container.duration / MICROSECONDS
    is_late = begins_s > LATE_START_S
    is_matroska = "matroska" in container.format.name  # whose tracks get the duration of the file from FFmpeg
    is_late_asf = is_late and container.format.name == "asf"
    if stream.duration and stream.time_base and not (is_matroska or is_late_asf):
        return float(stream.duration * stream.time_base)
    if not container.duration:
        return None
    whole_s = container.duration / MICROSECONDS
    if not is_late and len(container.streams) == 1:
        return whole_s
    if not is_late and (tagged_s := tagged_duration(stream.metadata)):
        return min(whole_s, float(tagged_s))
    end_s = None if path == PIPE else last_time(path, whole_s)
    return min(whole_s, float(end_s - begins_s)) if end_s and end_s > begins_s else whole_s


def last_time(path: Path, whole_s: float) -> Fraction | None:
    """Return when the last frame ends, by reading on from the last key frame; None where seeking fails."""
    with suppress_damage(av.FFmpegError, MediaError), open_container(path) as container:
        stream = video_stream(container, path)
        after_end = round(Fraction(whole_s) / ticks(stream)) + (stream.start_time or 0)
        before_end_s = max(0, (container.start_time or 0) / MICROSECONDS + whole_s - TAIL_S)
        for place in (after_end, round(before_end_s / ticks(stream))):
            container.seek(place, stream=stream)
            if end_s := max(map(end_of, readable_packets(container, [stream])), default=None):
                return end_s
    return None


def color_tags(frame: VideoFrame, rate: float, said: tuple[int, int, int] = (UNSAID, UNSAID, UNSAID)) -> ColorTags:
    """Return the colour tags of a frame, with a guessed matrix where it has none.

    said: matrix, primaries and transfer by the container, which FFmpeg's decoder of HEVC forgets.
    """
    if is_rgb(frame.format.name):
        return ColorTags(RGB, int(frame.color_primaries), int(frame.color_trc), True)
    own = int(frame.colorspace), int(frame.color_primaries), int(frame.color_trc)
    matrix, primaries, transfer = (b if a == UNSAID else a for a, b in zip(own, said, strict=True))
    guessed = matrix == UNSAID
    if guessed:
        matrix = guess_matrix(frame.height, frame.width, rate)
    elif matrix == RGB:
        matrix = BT709  # a YCbCr format cannot mean RGB: a wrong tag
    # grey is full range unless it says otherwise
    is_grey, stated = sampling_of(frame.format.name) is None, int(frame.color_range)
    full = stated == 2 or frame.format.name.startswith("yuvj") or (is_grey and stated != 1)
    return ColorTags(matrix, primaries, transfer, full, guessed)


def side_data(frame: VideoFrame, kind: SideData) -> bytes | None:
    found = frame.side_data.get(kind)
    return None if found is None else bytes(found)


def display_matrix(frame: VideoFrame) -> tuple[int, ...] | None:
    """Return the nine 16.16 numbers of the file's display matrix, or None when images are upright already."""
    if raw := side_data(frame, SideData.DISPLAYMATRIX):
        return tuple(np.frombuffer(raw, np.int32, 9).tolist())
    return QUARTER_TURNS.get(frame.rotation % 360)


def orientation_of(matrix: tuple[int, ...]) -> Orientation:
    """Convert a display matrix to quarter turns and mirrors; an angle in between goes to the nearest quarter.

    A pixel (x, y) is shown at (a x + c y, b x + d y).
    """
    a, b, _, c, d = matrix[:5]
    if abs(a) + abs(d) >= abs(b) + abs(c):
        return Orientation(False, a < 0, d < 0)
    return Orientation(True, c < 0, b < 0)


def matrix_of(orientation: Orientation) -> tuple[int, ...] | None:
    """Do the opposite of `orientation_of`; None for upright."""
    if orientation == UPRIGHT:
        return None
    x = -ONE if orientation.mirror_x else ONE
    y = -ONE if orientation.mirror_y else ONE
    return (0, y, 0, x, 0, 0, 0, 0, 1 << 30) if orientation.transpose else (x, 0, 0, 0, y, 0, 0, 0, 1 << 30)


def light_of(frame: VideoFrame) -> Light:
    """Return a frame's HDR10 metadata in the units of x265: 0.00002 for chromaticity, 0.0001 cd/m2 for luminance."""
    mastering = content = None
    if raw := side_data(frame, SideData.MASTERING_DISPLAY_METADATA):
        numbers = np.frombuffer(raw, np.int32, 22).tolist()
        ratios = [n / d if d else 0.0 for n, d in zip(numbers[0:20:2], numbers[1:20:2], strict=True)]
        has_primaries, has_luminance = numbers[20:22]
        if has_primaries and has_luminance:
            red, green, blue, white = (tuple(round(v * 50000) for v in ratios[i : i + 2]) for i in range(0, 8, 2))
            least, most = (round(v * 10000) for v in ratios[8:10])
            points = "".join(f"{n}({x},{y})" for n, (x, y) in zip("GBR", (green, blue, red), strict=True))
            mastering = f"{points}WP({white[0]},{white[1]})L({most},{least})"
    if raw := side_data(frame, SideData.CONTENT_LIGHT_LEVEL):
        most, average = np.frombuffer(raw, np.uint32, 2).tolist()
        content = (most, average)
    return Light(mastering, content)
