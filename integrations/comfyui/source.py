"""Turn a video of ComfyUI into a file for the command, without compressing it on the way."""

import inspect
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
from comfy_api.latest import InputImpl

BT709 = 1
LAYOUTS = {1: "mono", 2: "stereo", 6: "5.1"}


def file_of(video: Any, scratch: Path) -> tuple[Path, list[str]]:
    """Return the file that a video plays, and the options for the part of it that is used.

    One that is in memory, was cropped or is made of images is written into `scratch` first.
    """
    is_loaded, written = isinstance(video, InputImpl.VideoFromFile), scratch / "video.mp4"
    if is_loaded and (window := trim_window(video)):
        file = video.get_stream_source()
        if not isinstance(file, str):
            written.write_bytes(file.getvalue())  # the command goes by the content, not the name
            file = written
        return Path(file), trim_options(Path(file), *window)
    if "crf" in inspect.signature(video.save_to).parameters:
        video.save_to(str(written), crf=0)
    elif is_loaded:
        video.save_to(str(written))  # its frames may not fit in memory
    else:
        write_lossless(video.get_components(), written)
    return written, []


def trim_window(video: Any) -> tuple[float, float] | None:
    """Return start and duration in seconds, 0 for no limit; None for edits that only ComfyUI can apply."""
    whole = InputImpl.VideoFromFile(video.get_stream_source())
    if whole.get_dimensions() != video.get_dimensions():
        return None
    if hasattr(video, "get_active_trim_window"):
        return video.get_active_trim_window()
    is_trimmed = hasattr(video, "get_duration") and whole.get_duration() != video.get_duration()
    return None if is_trimmed else (0, 0)


def trim_options(file: Path, start_s: float, duration_s: float) -> list[str]:
    """Return --start and --end. ComfyUI counts on the stream's timestamps, the command from the first frame."""
    if not (start_s or duration_s):
        return []
    with av.open(str(file)) as container:
        stream = container.streams.video[0]
        start_s -= float((stream.start_time or 0) * stream.time_base)
    words = ["--start", f"{start_s:.6f}"] if start_s > 0 else []
    return words + (["--end", f"{max(0, start_s + duration_s):.6f}"] if duration_s else [])


def write_lossless(components: Any, path: Path) -> None:
    """Write generated frames, (T, H, W, 3) in [0, 1], and their audio, for a ComfyUI that has no quality setting."""
    images, audio, rate = components.images, components.audio, Fraction(components.frame_rate).limit_denominator(1001)
    with av.open(str(path), "w") as container:
        video = container.add_stream("libx264", rate=rate, options={"crf": "0"})
        video.codec_context.height, video.codec_context.width = images.shape[1:3]
        video.codec_context.pix_fmt = (
            "yuv444p" if video.codec_context.height % 2 or video.codec_context.width % 2 else "yuv420p"
        )
        video.codec_context.colorspace = BT709
        if audio:
            samples = audio["waveform"][0, :, : round(len(images) / rate * audio["sample_rate"])]
            layout = LAYOUTS.get(len(samples), f"{len(samples)}c")
            track = container.add_stream("aac", rate=int(audio["sample_rate"]), layout=layout)
            chunk = av.AudioFrame.from_ndarray(samples.float().cpu().contiguous().numpy(), format="fltp", layout=layout)
            chunk.sample_rate, chunk.pts = track.codec_context.rate, 0
            container.mux([*track.encode(chunk), *track.encode(None)])
        for image in images:
            pixels = (image[..., :3] * 255).round().clamp(0, 255).byte().cpu().contiguous().numpy()
            frame = av.VideoFrame.from_ndarray(pixels, format="rgb24")
            container.mux(video.encode(frame.reformat(format=video.codec_context.pix_fmt, dst_colorspace="ITU709")))
        container.mux(video.encode(None))
