"""Name the stages that a default job does not run. Each is imported when it is first used, as `optional.Grain`."""

from importlib import import_module
from typing import TYPE_CHECKING

_MODULES = {
    "ChromaShift": "osediff_video.stages.tape.chroma_shift",
    "Clips": "osediff_video.stages.clips",
    "Correct": "osediff_video.stages.correct",
    "Dedot": "osediff_video.stages.tape.dedot",
    "Deflicker": "osediff_video.stages.film.deflicker",
    "Despot": "osediff_video.stages.film.despot",
    "Grain": "osediff_video.stages.grain",
    "Highlights": "osediff_video.stages.highlights",
    "Interpolation": "osediff_video.stages.interpolation.stage",
    "LatentBlend": "osediff_video.stages.temporal.latent",
    "LinkFrames": "osediff_video.stages.temporal.links",
    "LinkedAnchors": "osediff_video.stages.temporal.anchors",
    "LiveDetail": "osediff_video.stages.upscale.live",
    "LiveFilter": "osediff_video.stages.temporal.live",
    "LiveRestore": "osediff_video.stages.recurrent.live",
    "Pictures": "osediff_video.stages.pictures",
    "Prefilter": "osediff_video.stages.prefilter",
    "RestoreColor": "osediff_video.stages.restore_color",
    "Stabilize": "osediff_video.stages.film.stabilize",
    "TemporalFilter": "osediff_video.stages.temporal.filter",
    "Timing": "osediff_video.stages.interpolation.timing",
    "TrackCamera": "osediff_video.stages.film.stabilize",
}

if TYPE_CHECKING:
    from osediff_video.stages.clips import Clips
    from osediff_video.stages.correct import Correct
    from osediff_video.stages.film.deflicker import Deflicker
    from osediff_video.stages.film.despot import Despot
    from osediff_video.stages.film.stabilize import Stabilize, TrackCamera
    from osediff_video.stages.grain import Grain
    from osediff_video.stages.highlights import Highlights
    from osediff_video.stages.interpolation.stage import Interpolation
    from osediff_video.stages.interpolation.timing import Timing
    from osediff_video.stages.pictures import Pictures
    from osediff_video.stages.prefilter import Prefilter
    from osediff_video.stages.recurrent.live import LiveRestore
    from osediff_video.stages.restore_color import RestoreColor
    from osediff_video.stages.tape.chroma_shift import ChromaShift
    from osediff_video.stages.tape.dedot import Dedot
    from osediff_video.stages.temporal.anchors import LinkedAnchors
    from osediff_video.stages.temporal.filter import TemporalFilter
    from osediff_video.stages.temporal.latent import LatentBlend
    from osediff_video.stages.temporal.links import LinkFrames
    from osediff_video.stages.temporal.live import LiveFilter
    from osediff_video.stages.upscale.live import LiveDetail
else:

    def __getattr__(name: str) -> type:
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(_MODULES[name]), name)
