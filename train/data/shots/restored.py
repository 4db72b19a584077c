"""Make the shots of a cascade on the restoration network: reduced by 4, damaged, then restored to twice their size."""

from collections.abc import Iterator
from typing import cast

import numpy as np
from numpy.random import Generator
from numpy.typing import NDArray

from image_core.errors import RecipeError
from image_core.models.identity import weights_digest
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput, Neighbour
from image_core.options.controls import CALIBRATIONS, Controls, apply_calibration
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.compact_images import double_bicubic
from train.data.shots import scenes
from train.data.shots.cache import DoubledShot
from train.data.shots.compression import Yuv420
from train.data.shots.damaged_pool import DamagedPool
from train.data.shots.doubled import KEPT_FRAMES, DoubledPool, find_doubler, match_shot, with_full_chroma
from train.data.shots.pool import estimate_flows
from train.data.shots.samples import keeps_grain, misjudged, planes
from train.settings.data import DataConfig

VERSION = 4
"""Counts up when shots change, so that cached ones are not used."""

FACTORS = {4.0: 0.85, 3.2: 0.15}

DIRECT_SHARE = 0.35
"""Of shots that are only encoded. The generator also starts from the network for clean sources, and must know it."""


class RestoredPool(DoubledPool):
    """Make each shot when it is first needed, as `ShotPool` does. Raises RecipeError."""

    scenes: DamagedPool

    def __init__(self, data: DataConfig, held_out: bool = False) -> None:
        self.scenes, self.bundle, self.loaded = DamagedPool(data, held_out), find_doubler(data), None
        if self.bundle.restoration is None:
            raise RecipeError(f"data.shots.damaged: {data.shots.doubler} has no restoration network, as lite-x2 has")
        name = f"{self.scenes.folder.name}-{weights_digest(self.bundle)}-{VERSION}"
        self.folder = self.scenes.folder.with_name(name)

    @property
    def model(self) -> CompactUpscaler:
        if self.loaded is None:
            # in torch: the kernel takes longer to prepare the weights for new controls than a small shot takes
            model = load_upscaler(str(self.bundle.path), device="cpu", engine="torch")
            model.defaults = None  # a cascade takes the doubler's networks, not its settings
            self.loaded = cast(CompactUpscaler, model.with_options(UpscaleOptions(2)))
        return self.loaded

    def make(self, rng: Generator, text: bool) -> DoubledShot:
        factor = float(rng.choice(list(FACTORS), p=list(FACTORS.values())))
        scene = self.scenes.text_scene(rng) if text else self.scenes.sharp_scene(rng)
        high, low, controls, is_measurable = self.scenes.recorded(scene, factor, rng, DIRECT_SHARE)
        is_kept = keeps_grain(is_measurable, controls.denoise)
        options = UpscaleOptions(2, denoise=0 if is_kept else "auto")
        found = Controls(*misjudged(np.array(controls), rng).tolist())
        # without auto's extra sharpening, which the generator would learn to undo
        chosen = apply_calibration(CALIBRATIONS["faithful"], options, found, is_image=True)
        model = self.model.with_options(UpscaleOptions(2, **chosen._asdict()))
        doubled = list(restore_shot(cast(CompactUpscaler, model), low))
        starts = [to_deep_rgb(*frame) for frame in doubled[-KEPT_FRAMES:]]
        motion = match_shot(to_rgb(low[-KEPT_FRAMES - 1 :]), factor)
        return DoubledShot(scenes.to_rgb(high[-KEPT_FRAMES:]), np.stack(starts), motion, to_rgb(low[-KEPT_FRAMES:]))


def restore_shot(model: CompactUpscaler, low: Yuv420) -> Iterator[Doubled]:
    """Run the recurrence over a shot as a job does."""
    lumas, chromas = (plane.astype(np.float32) for plane in planes(low))
    flows, previous = estimate_flows(low).astype(np.float32), None
    for time in range(len(low)):
        has_next = time + 1 < len(low)
        following = Neighbour(lumas[time + 1, 0], -flows[time + 1], chromas[time + 1]) if has_next else None
        luma, chroma = model.chosen_doubler(FrameInput(lumas[time, 0], chromas[time], previous, following))
        yield luma, chroma
        previous = Neighbour(luma, flows[time + 1], chroma) if has_next else None


def to_rgb(shot: Yuv420) -> NDArray[np.uint8]:
    return scenes.to_rgb(with_full_chroma(shot))


def to_deep_rgb(luma: Floats, chroma: Floats) -> NDArray[np.uint16]:
    """Convert the restoration's planes to 16 bits, as a job does: rounding to 8 would hide faint texture."""
    yuv = np.dstack([luma, *double_bicubic(chroma)])
    values = scenes.to_rgb(yuv[None])[0] * np.float32(257)
    return np.rint(values).clip(0, 65535).astype(np.uint16)
