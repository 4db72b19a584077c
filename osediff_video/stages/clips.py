"""Feed a model that reads clips, and cross-fade the latents where two clips of a scene overlap.

Clips lie on a grid of frame numbers and end at scene changes, so a resumed or distributed job computes the same ones.
A clip is decoded to its end, fading into the next. The next decodes the shared frames too, to warm up, and drops them.
"""

import copy
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import cast

import numpy as np

from image_core.device.memory import Size, Workload, trim_heap
from image_core.errors import NotFiniteError
from image_core.images import Values
from image_core.reporting.activity import get_activity
from image_core.step import lerp
from image_core.upscalers.clips import Clip, ClipUpscaler
from image_core.upscalers.interface import Request
from osediff_video.options.video import VideoOptions
from osediff_video.prefetch import look_ahead, raise_if_stopped
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Dropped, Format, Stage, describe_place
from osediff_video.types import Frame

MOST_FADED = 3
"""Latents that two clips share. A difference between the clips is then spread over four steps."""


@dataclass(frozen=True)
class ClipGrid:
    """Hold where clips lie. length: in frames. step: the frames of a latent. fades: clips are to be cross-faded."""

    length: int
    step: int
    fades: bool

    @property
    def faded(self) -> int:
        """Return how many latents are cross-faded."""
        return min(MOST_FADED, self.length // (2 * self.step)) if self.fades else 0

    @property
    def overlap(self) -> int:
        return self.faded * self.step + 1

    @property
    def stride(self) -> int:
        return self.length - self.overlap

    @property
    def work(self) -> float:
        """Return how many frames are computed for each frame of the video."""
        return self.length / self.stride


def plan_grid(model: ClipUpscaler, workload: Workload, options: VideoOptions) -> ClipGrid:
    return ClipGrid(workload.batch, model.planner.frames_per_latent, options.temporal != "off")


def describe_clips(model: ClipUpscaler, size: Size, workload: Workload, options: VideoOptions) -> list[str]:
    """Return a sentence on the length of clips and its cost, and a warning if they are too short to cross-fade."""
    grid = plan_grid(model, workload, options)
    cost = f"{model.name} works in clips of {grid.length} frames; their overlap adds {grid.work - 1:.0%} to the work"
    tiled, whole = (model.planner.count_pixels(size, one, model.options) for one in (workload, Workload(1, None)))
    if tiled > whole:
        cost += f", and that of the tiles {tiled / whole - 1:.0%} to the decoding"
    if not grid.fades or grid.faded == MOST_FADED:
        return [cost]
    problem = "are only partly cross-faded" if grid.faded else "cannot be cross-faded"
    needed = 2 * MOST_FADED * grid.step + (grid.step > 1)
    advice = "raise --batch" if model.options.batch else "close other programs or use a smaller --scale"
    return [
        cost,
        f"clips of {grid.length} frames {problem}, so the picture may jump every {grid.stride} frames; for the "
        f"{needed} frames that a full cross-fade needs, {advice}, and restart the job",
    ]


@dataclass
class Section:
    """Hold the frames of one clip.

    shared: so many at its start are the previous clip's to yield. continues: the scene goes on in another clip.
    """

    frames: list[Frame]
    shared: int = 0
    continues: bool = False
    latents: Values | None = None


class Clips(Stage):
    """Upscale to `size` with a `ClipUpscaler`. Raises NotFiniteError or OutOfMemoryError.

    frame_count: of the video, if known, for reports of the progress.
    """

    restarts = False  # clips reach across segments

    def __init__(self, scenes: SceneOverrides, source: Format, size: Size, frame_count: int | None = None) -> None:
        self.scenes = scenes
        self.source = source
        self.size = size
        model = cast(ClipUpscaler, scenes.usual.upscaler)
        self.overflowed: set[str] = set()
        grid = plan_grid(model, model.scheduler.workload_for(*size), scenes.usual.options)
        self.step = grid.step
        self.faded = grid.faded
        self.overlap = grid.overlap
        self.stride = grid.stride
        self.context = grid.length - 1
        self.lookahead = grid.length
        self.clip_count = frame_count and -(-(frame_count - grid.overlap) // grid.stride)

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for section, following in look_ahead(self.split_sections(frames), 1):
            try:
                yield from self.upscale_section(section, following[0] if section.continues else None)
            except NotFiniteError as error:
                raise NotFiniteError(0, f"the clip from {describe_place(section.frames[0], self.source)}") from error
            trim_heap()

    def split_sections(self, frames: Iterator[Frame]) -> Iterator[Section]:
        section = Section([])
        for frame in frames:
            if section.frames and frame.cut:
                yield section
                section = Section([])
            elif section.frames and frame.index > self.find_end(section):
                yield replace(section, continues=True)
                section = Section(section.frames[-self.overlap :], shared=self.overlap)
            section.frames.append(frame)
        if section.frames:
            yield section

    def find_end(self, section: Section) -> int:
        """Return the number of the last frame that a clip may have."""
        return section.frames[0].index // self.stride * self.stride + self.context

    def upscale_section(self, section: Section, following: Section | None) -> Iterator[Frame]:
        """Yield the frames that are this clip's own. Those that the runner will drop cost nothing."""
        own = list(enumerate(section.frames, self.count_lead(section)))[section.shared :]
        needed = [place for place, frame in own if Dropped not in frame.side]
        model = self.get_model(section)
        decoded = self.decode_section(section, following, needed[-1]) if needed else None
        for place, frame in own:
            if decoded is None or place not in needed:
                yield replace(frame, image=np.broadcast_to(np.uint16(0), (*self.size, 3)))
            else:
                yield replace(frame, image=model.finish_frame(decoded[place], Request(frame.image, deep=True)))

    def decode_section(self, section: Section, following: Section | None, last_place: int) -> Values:
        latents = self.restore_section(section).copy()
        count = -(-last_place // self.step) + 1
        first_faded = len(latents) - self.faded
        if following and count > first_faded:
            later = self.restore_section(following)
            for number in range(1, self.faded + 1):
                place = first_faded + number - 1
                # the last step is half as large, since the decoder's history changes there too
                latents[place] = lerp(latents[place], later[number], number / (self.faded + 0.5))
        model = self.begin_work(section, "decoding")
        return model.scheduler.run(partial(model.decode_latents, latents[:count], self.size), self.size)

    def restore_section(self, section: Section) -> Values:
        """Return the latents of a clip, which are computed once. Its first and last frames are repeated to fill it."""
        if section.latents is None:
            lead = self.count_lead(section)
            images = [frame.image for frame in section.frames]
            images = images[:1] * lead + images
            images += images[-1:] * (-(len(images) - 1) % self.step)
            clip = Clip(images, self.size, section.frames[0].index - lead)
            model = self.begin_work(section, "restoring")
            section.latents = model.scheduler.run(partial(model.restore_clip, clip), self.size)
        return section.latents

    def count_lead(self, section: Section) -> int:
        """Return how often the first frame is repeated, so that the latents line up with those of the next clip."""
        return section.frames[0].index % self.step if section.continues else 0

    def get_model(self, section: Section) -> ClipUpscaler:
        model = cast(ClipUpscaler, copy.copy(self.scenes.at(section.frames[0]).upscaler))
        model.overflowed = self.overflowed
        return model

    def begin_work(self, section: Section, work: str) -> ClipUpscaler:
        """Announce work on a clip, and return a model that reports its share and can be stopped: it takes minutes."""
        activity = get_activity()
        text = f"{self.name_clip(section)}: {work}"

        def report(share: float) -> None:
            activity.set(f"{text} ({share:.0%})")
            raise_if_stopped()

        activity.set(text)
        model = self.get_model(section)
        model.progress = report
        return model

    def name_clip(self, section: Section) -> str:
        """Return the clip's place on the grid. Scene changes lie ahead unseen, so their clips share a number."""
        number = section.frames[0].index // self.stride + 1
        return f"clip {number}" if self.clip_count is None else f"clip {number} of {max(number, self.clip_count)}"
