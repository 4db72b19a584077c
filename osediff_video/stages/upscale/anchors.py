"""Choose the frames that the model runs on, and match every other frame with the anchor on each side."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain

from image_core.arrays.placement import start_download, to_host
from image_core.arrays.steps import run_step
from image_core.images import Region, Values
from osediff_video.flow.estimate import count_flow_threads
from osediff_video.flow.matching import Match, Smoothed, match_frames, smooth_planes
from osediff_video.planes.picture import Picture, get_planes, place_on_output
from osediff_video.planes.yuv import Reduced, resize_plane
from osediff_video.prefetch import parallel_map
from osediff_video.shots.overrides import SceneOverrides, choose_detail_every
from osediff_video.stage import Format, Stage
from osediff_video.stages.upscale.color_stats import STATS_SPAN, smooth_color_stats
from osediff_video.stages.upscale.coverage import choose_regions
from osediff_video.stages.upscale.groups import Drawing, group_frames, split_drawings
from osediff_video.types import Frame

LONGEST_INTERVAL = 8

MATCH_BYTES = 2 * 12


@dataclass(frozen=True)
class Between:
    """Mark a frame that the model skips.

    way: its place from the earlier anchor, 0, to the later one, 1. matches: with both; none if it repeats one.
    regions: the parts that the model computes all the same.
    """

    way: float
    matches: tuple[Match, ...] = ()
    regions: tuple[Region, ...] = ()


@dataclass(frozen=True)
class Downloading:
    """Hold the download of a restored picture at the source's size."""

    wait: Reduced


class Anchors(Stage):
    """Attach `Between` to all frames but the first and last of a scene and every Nth.

    With `--detail-every auto`, anchors are added wherever the flow does not explain a frame. The context and the
    lookahead of `Carry` provide the anchors around a segment. Every frame also gets its `Picture` before the model, on
    the output's grid, and smoothed `ColorStats` where a colour fix needs them.

    siting: of the encoder's chroma; None where that is not subsampled.
    """

    restarts = uses_device = False
    is_asynchronous = True
    matches_pictures = True
    """False for a subclass that chooses its anchors without `divide`."""

    def __init__(
        self, scenes: SceneOverrides, source: Format, size: tuple[int, int], siting: tuple[float, float] | None
    ) -> None:
        self.model, self.size, self.siting = scenes.usual.upscaler, size, siting
        every = choose_detail_every(scenes.usual.options, self.model)
        self.adapts, self.interval = every == "auto", LONGEST_INTERVAL if every == "auto" else every
        self.allows_regions = all(scene.upscaler.computes_regions for scene in (scenes.usual, *scenes.own))
        self.context = STATS_SPAN if scenes.smooths_color_stats else 0
        self.frame_bytes = MATCH_BYTES * source.height * source.width * (self.interval > 1)
        self.threads = count_flow_threads(self.interval * source.height, source.width) if self.interval > 1 else 1
        if self.interval > 1 and self.model.find_array_device(size):
            self.threads = max(2, self.threads)  # they wait for the GPU in place of its own thread

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        placed: Iterator[Frame] = map(self.place, frames)
        if self.interval > 1 and self.matches_pictures:
            placed = map(start_reducing, placed)
        groups = group_frames(smooth_color_stats(placed) if self.context else placed, self.interval)
        yield from chain.from_iterable(parallel_map(groups, self.mark_group, self.threads))

    def place(self, frame: Frame) -> Frame:
        picture = frame.pixels if isinstance(frame.pixels, Picture) else None
        planes = picture.planes if picture else get_planes(frame)
        grid = place_on_output(planes, self.size, self.siting)
        device = self.model.find_array_device(self.size)
        # the model may have less room on the GPU than the first stage
        if picture and picture.doubled and picture.device and not device:
            picture = replace(picture, doubled=(to_host(picture.doubled[0]), to_host(picture.doubled[1])), device=None)
            frame = replace(frame, pixels=picture)
        if picture:
            return frame.with_side(replace(picture, grid=grid))
        return frame.with_side(Picture(planes, None, grid, self.model, frame.planes is None, device))

    def mark_group(self, group: list[Frame]) -> list[Frame]:
        """Return the frames of a group that no earlier one has had."""
        if len(group) <= 2:
            return group[-1:]
        drawings = split_drawings(group)
        if len(drawings) == 1:
            return mark_anchor(drawings[0][1:])
        return [*(one.with_side(Between(0)) for one in drawings[0][1:]), *self.mark_drawings(drawings)]

    def mark_drawings(self, drawings: Sequence[Drawing]) -> list[Frame]:
        """Return the frames of all but the first of some drawings, of which the model gets the first and the last."""
        return self.divide(drawings, [smooth_frame(drawing[0]) for drawing in drawings])

    def divide(self, drawings: Sequence[Drawing], smoothed: Sequence[Smoothed]) -> list[Frame]:
        found, last = {}, len(drawings) - 1
        for place in sorted(range(1, last), key=lambda place: abs(2 * place - last)):
            own = smoothed[place]
            matches = match_frames(own, smoothed[0]), match_frames(own, smoothed[last])
            regions = choose_regions(own, matches, self.allows_regions) if self.adapts else ()
            if regions is None:
                halves = slice(place + 1), slice(place, None)
                return [frame for half in halves for frame in self.divide(drawings[half], smoothed[half])]
            found[place] = Between(place / last, matches, regions)
        between = [one.with_side(found[place]) for place in sorted(found) for one in drawings[place]]
        return between + mark_anchor(drawings[-1])


def mark_anchor(drawing: Drawing) -> list[Frame]:
    """Of equal frames the model gets the last, which the next group begins with."""
    return [*(one.with_side(Between(1)) for one in drawing[:-1]), drawing[-1]]


def start_reducing(frame: Frame) -> Frame:
    """Begin the download of a picture that is on a GPU."""
    picture: Picture = frame.side[Picture]
    return frame.with_side(Downloading(start_download(reduce_picture(picture)))) if picture.device else frame


def reduce_picture(picture: Picture) -> list[Values]:
    planes = [plane for plane, _ in picture.list_layers()]
    return run_step(picture.device, resize_each, planes, picture.planes.y.shape)


def resize_each(planes: Sequence[Values], size: tuple[int, ...]) -> list[Values]:
    return [resize_plane(plane, size) for plane in planes]


def smooth_frame(frame: Frame) -> Smoothed:
    picture: Picture = frame.side[Picture]
    y, u, v = frame.side[Downloading].wait() if Downloading in frame.side else reduce_picture(picture)
    # the model may see what the restoration has removed, such as rain
    return smooth_planes([(y + picture.read_source_luma()) / 2, u, v])
