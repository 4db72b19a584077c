"""Run the plain command on a pretended CUDA device, and print as JSON how each job says that it computes.

python -m tests.support.pretended_method    in an empty folder
"""

import json
import sys
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

from tests.support import pretended

pretended.install("cuda")  # before the project is imported

from image_core.engines.torch_generator import TorchGenerator  # noqa: E402
from image_core.storage.sealed import read_sealed  # noqa: E402
from image_core.upscalers.interface import Upscaler  # noqa: E402
from osediff_video import UpscaleOptions, VideoOptions, load_upscaler, probe, upscale  # noqa: E402
from osediff_video.planning.method import describe_method  # noqa: E402
from osediff_video.types.progress import Progress  # noqa: E402
from tests.support.media_files import sample_image, write_video  # noqa: E402

FRAMES = 28
SMALL_CARD = patch.object(pretended.Card, "multi_processor_count", 16)


def describe_choices(model: Upscaler) -> dict[str, str]:
    plan = probe("in.mkv")
    Path("shots.toml").touch()
    options = {
        "asked for pixel": VideoOptions(temporal="pixel"),
        "detail every": VideoOptions(detail_every=1),
        "realtime": VideoOptions(realtime=True),
        "uncertainty": VideoOptions(uncertainty="maps"),
        "shots": VideoOptions(shots="shots.toml"),
    }
    found = {name: describe_method(replace(plan, options=one), model) for name, one in options.items()}
    found["tiles"] = describe_method(plan, model.with_options(UpscaleOptions(tile_px=256)))
    found["hdr"] = describe_method(probe("hdr.mkv"), model)
    with patch.object(model, "generative", True):
        found["generative"] = describe_method(plan, model)
    with SMALL_CARD:
        found["small card"] = describe_method(plan, model)
    return found


def interrupt(progress: Progress) -> None:
    if progress.kept:
        raise KeyboardInterrupt


def run_jobs() -> dict[str, object]:
    """Begin a job, resume it where auto would choose otherwise, and ask for it again there."""
    said: list[str] = []
    batches: list[int] = []
    predict_latents = TorchGenerator.predict_latents

    def count(runner, step):
        batches.append(len(step.starts))
        return predict_latents(runner, step)

    how = {"device": "cuda", "precision": "fp32", "report": said.append}
    # with two encoders, the job may end before it reports a finished segment
    one_encoder = patch("osediff_video.run.segment_loop.count_encoders", lambda *_: (1, 0))
    with one_encoder, patch.object(TorchGenerator, "predict_latents", count), suppress(KeyboardInterrupt):
        upscale("in.mkv", "out.mp4", progress=interrupt, **how)
    manifest = read_sealed(Path("out.mp4.osediff/manifest.json"))
    stored = manifest["settings"]["temporal"], manifest["computation"]["gpu"]
    with SMALL_CARD, patch("torch.cuda.get_device_name", lambda _: "a small card"):
        resumed = upscale("in.mkv", "out.mp4", **how).resumed
        counts = upscale("in.mkv", "out.mp4", **how).already_finished
    upscale("hdr.mkv", "x2.mkv", scale=2, **how)
    return {"said": said, "batches": batches, "stored": stored, "resumed": resumed, "counts": counts}


if __name__ == "__main__":
    images = [sample_image(number, 16, 16) for number in range(FRAMES)]
    write_video(Path("in.mkv"), [2560 * number for number in range(FRAMES)], rate=5, images=images, size=(16, 16))
    write_video(Path("hdr.mkv"), [0, 512], codec="ffv1", pix_fmt="yuv420p10le", tags=(1, 1, 9, 16), size=(16, 16))
    choices = describe_choices(load_upscaler("lite", device="cuda", precision="fp32"))
    sys.stdout.write(json.dumps(run_jobs() | {"choices": choices}) + "\n")
