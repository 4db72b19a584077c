"""Write unfinished jobs that run a user's code: run it in a checkout of a release, after write_chain_jobs.py.

    git worktree add --detach OLD v0.6.0 && cd OLD && python HERE/write_extension_jobs.py HERE/0.6.0

The stage and the two model kinds are written as docs/adding.md describes them.
"""

import contextlib
import shutil
import sys
from collections import deque
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

import torch
from safetensors.torch import load_file, save_file

sys.path.insert(0, "")
from image_core.bundle import WITHOUT_DIFFUSION, BundleConfig, new_bundle, write_config
from image_core.device.memory import TilePlanner
from image_core.generator import Generator
from image_core.kinds import KINDS, Kind
from image_core.models.identity import weights_digest
from image_core.models.write_bundle import write_prompts
from image_core.prompts.embedding import Prompts
from image_core.unets.conv import ConvUNet, ConvUNetConfig
from image_core.upscalers.image_network import upscale_directly
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.one_step import OneStepUpscaler
from osediff_video import Progress, Result, Stage, VideoOptions, upscale


@dataclass(frozen=True)
class Deflicker(Stage):
    amount: float = 1.0
    context, uses_flow = 4, True

    def run(self, frames):
        recent = deque(maxlen=self.context + 1)
        for frame in frames:
            assert frame.flow is None or frame.flow.shape[:2] == frame.flow_confidence.shape == frame.source.size
            image = frame.values
            recent.append(image.mean())
            yield frame.with_values(image + self.amount * (sum(recent) / len(recent) - recent[-1]))


def build_network():
    return torch.nn.Sequential(torch.nn.Conv2d(3, 12, 3, padding=1), torch.nn.PixelShuffle(2))


def build_unet():
    return ConvUNet(ConvUNetConfig(in_channels=192, widths=(16,)))


class MyUpscaler(Upscaler):
    def __init__(self, spec):
        self.network = build_network().to(spec.device)
        self.network.load_state_dict(load_file(spec.bundle.file("network.safetensors")))
        planner, identity = TilePlanner(spec.device, bytes_per_pixel=500), spec.identity(weights_digest(spec.bundle))
        super().__init__(spec.options, planner, spec.bundle.config.name, identity, spec.report)

    def forward(self, batch):
        return upscale_directly(self, batch, self.network, scale=2)


class Blocks:
    decoder_sees_image = encodes_noisy = False

    def encode(self, image):
        return torch.nn.functional.pixel_unshuffle(image, 8)

    def decode(self, latent, _):
        return torch.nn.functional.pixel_shuffle(latent, 8).clamp(-1, 1)


def load(spec):
    bundle, unet = spec.bundle, build_unet().to(spec.device)
    if bundle.config.kind == "mine":
        return MyUpscaler(spec)
    unet.load_state_dict(load_file(bundle.file("unet.safetensors")))
    generator = Generator(Blocks(), unet, bundle.config.alpha_bar, bundle.config.timestep)
    embedding, identity = Prompts(bundle, torch.device(spec.device))(None), spec.identity(weights_digest(bundle))
    return OneStepUpscaler(generator, embedding, spec.options, bytes_per_pixel=600, identity=identity)


OWN_KINDS = {
    "mine": Kind(module=__name__, autoencoder="mine", networks=("network",), precision="fp32"),
    "blocks": Kind(module=__name__, autoencoder="blocks", networks=("unet",), is_diffusion=True, precision="fp32"),
}
JOBS = {
    "own_stage": {"stages": [Deflicker(0.8)]},
    "own_upscaler": {"model": "mine"},
    "own_generator": {"model": "blocks", "video": VideoOptions(temporal="latent")},
}


def write_bundles() -> None:
    """Write both models, with constant weights: a job knows a model by its exact weights."""
    step = {"timestep": 10, "alpha_bar": 0.99, "latent_scale": 1.0, "prompts": ("",)}
    models = ("mine", "network", build_network(), 1 / 27), ("blocks", "unet", build_unet(), 0)
    for name, file, network, weight in models:
        with new_bundle(Path(name)) as folder:
            (folder / f"{file}.json").write_text("{}")
            state = {key: torch.full(one.shape, weight * (one.ndim > 1)) for key, one in network.state_dict().items()}
            save_file({key: one.float() for key, one in state.items()}, folder / f"{file}.safetensors")
            if name == "blocks":
                write_prompts(folder, [torch.zeros(1, 1, 1)])
            settings = step if name == "blocks" else WITHOUT_DIFFUSION
            write_config(folder, BundleConfig(name, name, color_fix="none", licence="MIT", **settings))


def run(name: str, stop_at: int | None = None) -> Result:
    """Run or resume a job in the working folder. stop_at: the frame at which it is interrupted, as by Ctrl-C."""

    def watch(progress: Progress) -> None:
        if progress.frames == stop_at:
            raise KeyboardInterrupt

    with patch.dict(KINDS, OWN_KINDS):
        if not Path("mine").exists():
            write_bundles()
        return upscale("noisy.mkv", f"{name}.mp4", scale=2, device="cpu", progress=watch, **JOBS[name])


if __name__ == "__main__":
    with contextlib.chdir(sys.argv[1]):
        for job in JOBS:
            with contextlib.suppress(KeyboardInterrupt):
                run(job, stop_at=27)
            Path(f"{job}.mp4.osediff", "lock").unlink(missing_ok=True)
        for kind in OWN_KINDS:
            shutil.rmtree(kind)
