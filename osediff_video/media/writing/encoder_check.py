"""Refuse before work what an encoder would ignore or cannot do: options of another name or range, and sizes."""

import io
from contextlib import suppress
from dataclasses import replace

import av
import psutil
from humanize import naturalsize

from image_core.device.free_memory import free_ram
from image_core.device.processor import default_threads
from image_core.errors import OutOfMemoryError, OutputError
from osediff_video.media.writing.encoder import EXTENDED, EncoderPlan, add_video, plan_encoder
from osediff_video.media.writing.encoder_log import refusing_ignored, words_of
from osediff_video.media.writing.encoder_threads import estimate_encoder_bytes
from osediff_video.options.encoding import HARDWARE, HARDWARE_CRF, WIDEST_H264, Encoding
from osediff_video.types import VideoInfo

LARGEST_SIDE = {"libx264": 16384, "libsvtav1": 16384, "libvpx-vp9": 65535, "prores_ks": 65535, "prores": 65535}
"""In pixels."""

HIGHEST_CRF = {"libx264": 51, "libx265": 51, "libsvtav1": 63, "libvpx-vp9": 63} | dict.fromkeys(HARDWARE_CRF, 51)
"""What the codecs have for the worst quality; some encoders take more and mean this. x264 has more above 8 bits."""

HELD_FRAMES = 48
"""An encoder reaches its full memory after so many frames."""

LEAST_BYTES = 8  # for each pixel: any encoder with its input, for one frame at the fastest preset

HIGHEST_BITRATE = {"libsvtav1": 100_000_000}
"""In bits a second."""

LEAST_BITS_PER_PIXEL = 0.002
"""Below this a bitrate is more likely a wrong unit than meant: 124 kbit/s for 1080p at 30 fps."""

TWO_PASSES = {"libx264": "stats", "libx265": "x265-stats"}
"""The encoders that make two passes for a bitrate, and their option for the file between the two."""

DEEP_X264_CRF = 63
OWN_SETTINGS = {"libx264": "x264-params", "libx265": "x265-params", "libsvtav1": "svtav1-params"}


def choose_encoder(
    info: VideoInfo, width: int, height: int, encoding: Encoding, suffix: str, container_format: str | None
) -> EncoderPlan:
    """Plan as `plan_encoder`, and for `--codec hardware` with the first hardware encoder that opens.

    container_format: None for an image sequence or a GIF. Raises OutputError.
    """
    if not encoding.wants_any_hardware or container_format is None:
        return plan_encoder(info, width, height, encoding, suffix)
    for api in HARDWARE:
        with suppress(OutputError):
            plan = plan_encoder(info, width, height, replace(encoding, codec=api), suffix)
            try_encoder(plan, container_format, encoding)
            return plan
    plan = plan_encoder(info, width, height, encoding, suffix)
    return replace(plan, notes=(f"no hardware encoder opens here: using {plan.codec}", *plan.notes))


def check_size(plan: EncoderPlan) -> None:
    """Raise OutputError for a size that the encoder ends below."""
    if plan.codec in HARDWARE_CRF and plan.codec.startswith("h264") and max(plan.width, plan.height) > WIDEST_H264:
        raise OutputError(
            f"{plan.width} x {plan.height}: hardware H.264 ends at {WIDEST_H264} pixels a side; use --codec "
            f"{plan.codec.replace('h264', 'hevc')}, or a smaller --size"
        )
    most = LARGEST_SIDE.get(plan.codec)
    if most is not None and max(plan.width, plan.height) > most:
        remedy = "a smaller --scale or --size, or --codec ffv1 with a .mkv file"
        raise OutputError(f"{plan.width} x {plan.height}: {plan.codec} ends at {most} pixels a side; choose {remedy}")


def check_memory(plan: EncoderPlan, encoding: Encoding, frames: int | None) -> None:
    """Raise OutOfMemoryError where the encoder alone cannot fit: the system would kill the job without a word."""
    pixel_bytes = LEAST_BYTES
    if not (encoding.preset or encoding.options) and (frames or HELD_FRAMES) >= HELD_FRAMES:
        pixel_bytes = max(pixel_bytes, estimate_encoder_bytes(plan.codec, dict(plan.options), default_threads()))
    needed = pixel_bytes * plan.width * plan.height
    free = free_ram()
    if needed > free and needed > free + psutil.swap_memory().free:
        raise OutOfMemoryError(
            f"not enough memory: {plan.codec} needs at least {naturalsize(needed)} at {plan.width} x {plan.height}, "
            f"{naturalsize(free)} are free; close other programs, or choose a smaller --size or a faster --preset"
        )


def check_quality(encoding: Encoding, plan: EncoderPlan) -> list[str]:
    """Return what is to be said of a quality beyond the worst. Raises OutputError for one that the encoder refuses."""
    most = HIGHEST_CRF.get(plan.codec)
    if plan.codec == "libx264" and "10" in plan.pix_fmt:
        most = DEEP_X264_CRF
    if encoding.crf is None or most is None or 0 <= encoding.crf <= most:
        return []
    if plan.codec == "libx264" and encoding.crf > most:
        return [f"--crf {encoding.crf:g}: {plan.codec} ends at {most}, the worst quality, and takes that"]
    raise OutputError(f"--crf {encoding.crf:g}: {plan.codec} knows 0 to {most}, lower is better")


def check_bitrate(plan: EncoderPlan) -> list[str]:
    """Return a warning for a bitrate that is far too low. Raises OutputError for one above the encoder's limit."""
    if plan.bitrate is None:
        return []
    asked = f"--bitrate {plan.bitrate / 1000:.0f}k"
    if plan.bitrate > (most := HIGHEST_BITRATE.get(plan.codec, plan.bitrate)):
        raise OutputError(f"{asked}: {plan.codec} ends at {most // 10**6}M; choose a lower one, or another --codec")
    if plan.bitrate < LEAST_BITS_PER_PIXEL * plan.width * plan.height * plan.rate:
        return [f"{asked} is very low for {plan.width} x {plan.height}: little of a moving picture will be left"]
    return []


def try_encoder(plan: EncoderPlan, container_format: str, encoding: Encoding | None = None) -> list[str]:
    """Open the encoder together with a header of this format in memory, and return what is to be said of its settings.

    encoding: what the user asked for. Raises OutputError if the two do not fit, or for options that it does not use;
    a --crf or --preset that a codec does not have is only said, since scripts give them for any codec.
    """
    check_size(plan)
    check_memory(plan, Encoding(), frames=1)  # in a container, opening alone may get the process killed
    notes = [] if encoding is None else check_quality(encoding, plan) + check_bitrate(plan)
    try:
        extended = EXTENDED.get(container_format, {})
        with (
            refusing_ignored(plan.codec),
            av.open(io.BytesIO(), "w", format=container_format, container_options=extended) as container,
        ):
            stream = add_video(container, plan)
            container.start_encoding()
            unused = dict(stream.codec_context.options)
    except OverflowError as error:
        raise OutputError(
            f"{plan.codec}: an option is out of its range ({words_of(error)}); choose another value"
        ) from error
    except (av.FFmpegError, ValueError, OSError) as error:
        if plan.codec in HARDWARE_CRF:
            raise OutputError(
                f"{plan.codec} does not open here for {plan.pix_fmt} at {plan.width} x {plan.height} in "
                f"{container_format} ({words_of(error)}); check the GPU's driver, or use --codec hardware or x264"
            ) from error
        if "format does not support" in str(error):
            raise OutputError(
                f"{plan.codec} cannot be written to {container_format}; try another --codec, or write to .mkv"
            ) from error
        given = {"preset": encoding.preset, **encoding.options} if encoding else {}
        settings = ", ".join([plan.pix_fmt, *(f"{name} {value}" for name, value in given.items() if value is not None)])
        raise OutputError(
            f"{plan.codec} with {settings} at {plan.width} x {plan.height} cannot be written to {container_format} "
            f"({words_of(error)}); try another --codec, --pix-fmt or --preset, or write to .mkv"
        ) from error
    for name, value in unused.items():
        flag = {"crf": "--crf", "preset": "--preset"}.get(name) if encoding and name not in encoding.options else None
        if flag is None:
            own = f"its own settings go into {OWN_SETTINGS[plan.codec]}; " if plan.codec in OWN_SETTINGS else ""
            raise OutputError(
                f"--encoder-option {name}={value}: {plan.codec} has no option {name}; {own}leave it out, or choose "
                "another codec"
            )
        notes.append(f"{flag} {value}: without effect, {plan.codec} has no such setting")
    return notes
