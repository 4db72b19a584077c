"""Decide how each stretch of a video is treated, where a list of shots says so."""

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from image_core.errors import MediaError
from image_core.upscaler import Upscaler
from osediff_video.options import VideoOptions
from osediff_video.shots.shot_list import ShotSettings
from osediff_video.types import Frame

if TYPE_CHECKING:  # these import torch, which the recurrent restorer does without
    from osediff_video.temporal.blend import Blend, State
    from osediff_video.temporal.steps import Predicted


def fuses(options: VideoOptions, upscaler: Upscaler) -> bool:
    """Return whether frames are enlarged from their neighbours, as the options say, or where it helps.

    That is with models that look at the enlarged image to the end, such as lite, and with recurrent ones.
    """
    if options.fuse is not None:
        return options.fuse
    return options.temporal != "off" and not options.realtime and (upscaler.can_skip_unet or upscaler.is_recurrent)


@dataclass(frozen=True)
class Settings:
    """Hold the model and the options of a scene. Raises CheckpointError for a blend that the model does not support."""

    upscaler: Upscaler
    options: VideoOptions

    def __post_init__(self) -> None:
        if self.options.temporal == "latent":
            self.upscaler.require_latent("--temporal latent")

    @cached_property
    def blend(self) -> "Blend | None":
        from osediff_video.temporal.blend import choose_blend

        return choose_blend(self.options, self.upscaler)


class SceneOverrides:
    """Look up the treatment of every frame, by its number. Raises MediaError for invalid tables."""

    def __init__(self, shots: tuple[ShotSettings, ...], options: VideoOptions, upscaler: Upscaler) -> None:
        self.usual = Settings(upscaler, options)
        self.own = [self.of_shot(shot, options, upscaler) for shot in shots]

    @staticmethod
    def of_shot(shot: ShotSettings, options: VideoOptions, upscaler: Upscaler) -> Settings:
        try:
            steered, video = upscaler.with_options(shot.images(upscaler.options)), shot.video(options)
        except ValueError as error:
            place = f"number {shot.number}" if shot.number else f"start {float(shot.start_s or 0):g} s"
            raise MediaError(f"--shots, {place}: {error}") from error
        return Settings(steered, video)

    @property
    def fix_by_statistics(self) -> bool:
        """Return whether some frame's colours are held to the input's means and deviations, smoothed over time."""
        return any(part.blend and part.upscaler.color_fix == "adain" for part in (self.usual, *self.own))

    def at(self, frame: Frame) -> Settings:
        return self.usual if frame.settings_index is None else self.own[frame.settings_index]


@dataclass(frozen=True)
class BlendByScene:
    """Blend each frame as its treatment says. Either every treatment has a blend, or none has."""

    overrides: SceneOverrides

    def begin(self, step: "Predicted") -> "State":
        return self.blend_of(step).begin(step)

    def carry(self, state: "State", step: "Predicted") -> "State":
        return self.blend_of(step).carry(state, step)

    def blend_of(self, step: "Predicted") -> "Blend":
        blend = self.overrides.at(step.frame).blend
        assert blend is not None
        return blend
