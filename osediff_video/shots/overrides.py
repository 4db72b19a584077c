"""Give each frame the model and the options of its scene, which a `--shots` file may override."""

from dataclasses import dataclass, replace
from typing import Literal

from image_core.options.controls import CALIBRATIONS, Controls
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.restored import get_first_stage
from osediff_video.color.correction import NO_CORRECTION, Correction, choose_correction
from osediff_video.color.curves import Curves
from osediff_video.options.specs import list_scene_options
from osediff_video.options.video import VideoOptions
from osediff_video.shots.shot_list import ShotSettings
from osediff_video.types import Frame


def is_multi_frame(options: VideoOptions, upscaler: Upscaler) -> bool:
    """Return `--fuse`: whether the compact network reads several frames. By default it does where a model has one."""
    if options.fuse is not None:
        return options.fuse
    compact = get_first_stage(upscaler)
    return options.temporal != "off" and not options.realtime and compact is not None and not compact.is_single_frame


def choose_detail_every(options: VideoOptions, upscaler: Upscaler) -> int | Literal["auto"]:
    """Return `--detail-every`. Its default is 1 with an option that needs the model on every frame."""
    if options.detail_every is not None:
        return options.detail_every
    suits = upscaler.carries_detail and is_multi_frame(options, upscaler) and options.can_carry_detail
    return "auto" if suits else 1


@dataclass(frozen=True)
class Settings:
    """Hold the model and the options of a scene."""

    upscaler: Upscaler
    options: VideoOptions


class SceneOverrides:
    """Look up the settings of a frame. usual: those of the whole video. Raises MediaError for invalid tables."""

    def __init__(self, shots: tuple[ShotSettings, ...], options: VideoOptions, upscaler: Upscaler) -> None:
        self.usual = Settings(upscaler, options)
        self.own = [self.apply_shot(shot, options, upscaler) for shot in shots]

    @staticmethod
    def apply_shot(shot: ShotSettings, options: VideoOptions, upscaler: Upscaler) -> Settings:
        images, video = shot.apply(upscaler.options, options)
        return Settings(upscaler.with_options(images), video)

    @property
    def smooths_color_stats(self) -> bool:
        """Return whether some scene has the AdaIN colour fix, whose statistics are smoothed over time."""
        adain = any(scene.upscaler.color_fix == "adain" for scene in (self.usual, *self.own))
        return adain and self.usual.options.temporal != "off"

    @property
    def restores_color(self) -> bool:
        return any(scene.upscaler.options.restore_color for scene in (self.usual, *self.own))

    @property
    def corrects_picture(self) -> bool:
        return any(scene.upscaler.options.corrects_picture for scene in (self.usual, *self.own))

    @property
    def measures_light(self) -> bool:
        return any(scene.upscaler.options.measures_light for scene in (self.usual, *self.own))

    @property
    def needs_cuts(self) -> bool:
        """Return whether some scene has a stage that must not reach across a scene change."""
        return any(list_scene_options(scene.upscaler.options, scene.options) for scene in (self.usual, *self.own))

    def get_scene(self, frame: Frame) -> Settings:
        return self.usual if frame.settings_index is None or not self.own else self.own[frame.settings_index]

    def get_correction(self, frame: Frame) -> Correction:
        return choose_correction(self.get_scene(frame).upscaler.options, frame.side.get(Correction, NO_CORRECTION))

    def at(self, frame: Frame) -> Settings:
        scene = self.get_scene(frame)
        if not scene.upscaler.estimator:
            return scene
        return replace(scene, upscaler=scene.upscaler.for_damage(get_damage(frame, self.get_correction(frame))))


def get_damage(frame: Frame, correction: Correction) -> Controls | None:
    """Return the damage that the model sees: more contrast amplifies noise. A clean source stays clean."""
    damage = frame.damage
    gain = frame.side.get(Curves, Curves()).gain * correction.noise_gain
    if damage is None or gain == 1 or CALIBRATIONS["x2"].is_clean(damage):
        return damage
    return damage._replace(denoise=min(1, round(damage.denoise * gain, 2)))
