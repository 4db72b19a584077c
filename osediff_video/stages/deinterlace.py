"""Replace the lines that the reader has interpolated with bwdif by those of the learned deinterlacer."""

from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING

from image_core.engines.interface import Engine
from osediff_video.images.edges import fill_transparent
from osediff_video.media.interlace.refinement import Interpolated
from osediff_video.options.video import VideoOptions
from osediff_video.prefetch import parallel_map
from osediff_video.stage import Stage
from osediff_video.types import Frame

if TYPE_CHECKING:
    from osediff_video.media.interlace.learned.network import FieldNetworks


def uses_network(options: VideoOptions, of_model: str) -> bool:
    """Return whether the network replaces bwdif's lines. of_model: the deinterlacer that the model prefers."""
    chosen = of_model if options.deinterlacer == "auto" else options.deinterlacer
    return chosen == "network" and not options.realtime


class Deinterlace(Stage):
    """Come first: later stages take its result for the source. engine: None is the CPU. threads: frames at once."""

    restarts = False  # each frame brings its neighbouring fields

    def __init__(self, engine: Engine | None = None, threads: int = 1) -> None:
        self.engine, self.uses_device = engine, engine is not None
        self.threads = threads if engine is None or engine.spec.engine == "kernel" else 1

    @cached_property
    def networks(self) -> "FieldNetworks":
        from osediff_video.media.interlace.learned.network import FieldNetworks

        return FieldNetworks(self.engine)  # most videos never need them

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        return parallel_map(frames, self.refine_frame, self.threads)

    def refine_frame(self, frame: Frame) -> Frame:
        if Interpolated not in frame.side:
            return frame
        new = frame.side[Interpolated].refine(self.networks)
        pixels = fill_transparent(new)
        side = {kind: data for kind, data in frame.side.items() if kind is not Interpolated}
        return replace(frame, pixels=pixels, original=new.original, alpha=new.alpha, side=side)
