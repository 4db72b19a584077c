"""Build the film repairs that the options ask for."""

from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Stage
from osediff_video.stages import optional
from osediff_video.stages.per_scene import build_per_scene
from osediff_video.types import VideoInfo


def build_film_repairs(scenes: SceneOverrides, info: VideoInfo) -> list[Stage]:
    """Return the stages between `Motion` and the model. They need `Pictures` before them."""
    rate = info.frame_rate
    aspect = float(info.sample_aspect_ratio)
    stages = [
        build_per_scene(scenes, "stabilize", lambda options: optional.TrackCamera(aspect, rate, options.max_zoom)),
        build_per_scene(scenes, "deflicker", lambda _: optional.Deflicker(rate)),
        build_per_scene(scenes, "despot", lambda _: optional.Despot(rate)),
    ]
    return [stage for stage in stages if stage]
