"""List the stages that follow the model where an option asks for them. Each has a file in this folder."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack
from dataclasses import replace
from itertools import chain
from typing import TYPE_CHECKING

from osediff_video.filters.grain import Grain
from osediff_video.filters.guard import Guard
from osediff_video.options import VideoOptions
from osediff_video.stage import Format, Stage
from osediff_video.types import Frame

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler

FILTERS: dict[str, Callable[[VideoOptions], Stage]] = {
    "guard": Guard,
    "grain": Grain,
}
"""In the order in which they run, by the option that turns each on when it is set and not 0 or False."""


def with_model_defaults(options: VideoOptions, upscaler: "Upscaler") -> VideoOptions:
    """Fill in the filters that the options leave to the model. Live video has no time for them."""
    if options.guard is None:
        options = replace(options, guard=upscaler.guarded and not options.realtime)
    return replace(options, grain="auto") if options.grain is None and upscaler.grain else options


def image_filters(upscaler: "Upscaler") -> list[Stage]:
    """Return the stages that follow a model in a single image."""
    return list(filters_for(VideoOptions(guard=upscaler.follows_restoration and upscaler.guarded)))


def filters_for(
    options: VideoOptions, scenes: Sequence[VideoOptions] = (), own: Sequence[Stage] = (), retiming: Stage | None = None
) -> Iterator[Stage]:
    """Yield the stages that the options ask for.

    scenes: the options of each entry of `--shots`. own: the user's stages, which the guard must not undo.
    retiming: the interpolation. It follows those, and precedes the grain, so that each new frame gets its own.
    """
    for name, build in FILTERS.items():
        stages = [build(one) if getattr(one, name) else None for one in (options, *scenes)]
        if scenes and any(stages):
            yield PerScene(stages[0], stages[1:])
        elif stages[0]:
            yield stages[0]
        if build is Guard:
            yield from (*own, retiming) if retiming else own


class PerScene(Stage):
    """Run a filter with the options of each scene; None passes the frames on. All must put out the same format."""

    def __init__(self, usual: Stage | None, own: Sequence[Stage | None]) -> None:
        self.usual, self.own, self.stages = usual, own, [stage for stage in (usual, *own) if stage]
        for fact in ("context", "lookahead", "uses_flow", "uses_device", "frame_bytes"):
            setattr(self, fact, max(getattr(stage, fact) for stage in self.stages))

    @property
    def name(self) -> str:
        return self.stages[0].name

    def output(self, source: Format) -> Format:
        return self.usual.output(source) if self.usual else source

    def running(self) -> AbstractContextManager[object]:
        with ExitStack() as stack:
            for stage in self.stages:
                stack.enter_context(stage.running())
            return stack.pop_all()

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        first = next(frames)  # another entry is a scene change, where `run` is called anew
        stage = self.usual if first.settings_index is None else self.own[first.settings_index]
        yield from (stage.run if stage else iter)(chain([first], frames))
