"""Write the H.264 that every browser plays."""

from dataclasses import replace
from pathlib import Path

from image_core.errors import OseDiffError
from image_core.options.arguments import AnyPath, check_arguments
from image_core.upscalers.lanczos import Lanczos
from osediff_video.api.loading import as_path
from osediff_video.options.encoding import Encoding
from osediff_video.options.specs import list_stage_options
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, plan_video
from osediff_video.run.video import require_verified, run_video

VIEW = Encoding("x264", crf=14, preset="veryfast", pix_fmt="yuv420p")
"""What every browser plays."""


@check_arguments
def browser_clip(source: AnyPath, target: AnyPath, video: VideoOptions | None = None) -> Path:
    """Convert a video, without a model, to the H.264 that every browser plays, and return its path.

    source: a video or an image sequence; never changed.
    target: an MP4 that does not exist yet.
    video: which part to take, how to deinterlace and stabilize it, and its size, which is reached by Lanczos.

    Raises an `OseDiffError` for everything that `upscale` refuses.
    """
    plain = without_stages(video or VideoOptions())
    order = Order(as_path(source, "source"), as_path(target, "target"), 1.0, VIEW, plain, copies_companions=False)
    return require_verified(run_video(order, lambda _: Lanczos())).target


def without_stages(video: VideoOptions) -> VideoOptions:
    """Return the options that show the same frames and the same view, unrestored."""
    stages = (spec for spec in list_stage_options(video) if spec.name not in ("slow_motion", "stabilize"))
    plain = replace(video, detail_every=None, **{spec.name: spec.default for spec in stages})
    cuts = video.cuts if video.stabilize else "off"
    return replace(plain, temporal="off", fuse=None, cuts=cuts, shots=None, uncertainty=None, strict=False)


def plan_playable(order: Order, plan: VideoPlan, target: Path) -> VideoPlan | None:
    """Return the plan of the same video and audio as the MP4 `target`, if browsers play that as it is."""
    encoder = plan.encoder
    is_lossless = order.encoding.crf is not None and order.encoding.crf < 1  # which takes the 4:4:4 profile
    if (encoder.codec, encoder.pix_fmt) != ("libx264", "yuv420p") or is_lossless or order.encoding.options:
        return None
    if plan.suffix == target.suffix:
        return replace(plan, target=target)
    try:
        as_mp4 = plan_video(replace(order, target=target))
    except OseDiffError:  # such as --strict, where MP4 lacks a kind of stream
        return None
    return as_mp4 if as_mp4.encoder == encoder and list_audio(as_mp4) == list_audio(plan) else None


def list_audio(plan: VideoPlan) -> list[str]:
    return [stream.action for stream in plan.streams if stream.kind == "audio"]
