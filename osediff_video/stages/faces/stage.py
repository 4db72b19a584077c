"""Restore the faces of an upscaled video or image."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace

from image_core.arrays.placement import to_host
from image_core.images import ImageArray, Values, to_eight_bit
from osediff_video.flow.matching import match_frames
from osediff_video.stage import Stage
from osediff_video.stages.faces.alignment import Face, add_details
from osediff_video.stages.faces.carry import Restorer, Sighting, blend_detail, list_details
from osediff_video.stages.faces.suitability import weigh_faces
from osediff_video.stages.faces.tracking import FADE_FRAMES, Tracked, link_faces, smooth_tracks
from osediff_video.stages.per_scene import take_scene
from osediff_video.stages.upscale.anchors import LONGEST_INTERVAL
from osediff_video.types import Frame


@dataclass
class Pending:
    """Hold a frame until the next anchor. sightings, details: by the number of their track."""

    frame: Frame
    sightings: dict[int, Sighting]
    details: dict[int, Values] = field(default_factory=dict)


@dataclass(frozen=True)
class Faces(Stage):
    """detect: as `Detector`. get_strength: of a frame's scene. source_aspect: the source's sample aspect ratio."""

    detect: Callable[[ImageArray, float, float], list[Face]]
    restore: Restorer
    get_strength: Callable[[Frame], float] = lambda _: 1.0
    source_aspect: float = 1.0
    context = lookahead = LONGEST_INTERVAL - 1 + FADE_FRAMES

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        previous = None
        for pending in self.restore_groups(frames):
            if previous:
                blend_faces(pending, previous)
            yield finish_faces(pending)
            previous = pending

    def restore_groups(self, frames: Iterator[Frame]) -> Iterator[Pending]:
        group: list[Pending] = []
        for frame, image, faces in smooth_tracks(link_faces(map(self.find_faces, take_scene(frames)))):
            sightings = {number: Sighting(face, image, self.restore) for number, face in faces.items()}
            group.append(Pending(frame, sightings))
            if frame.index % LONGEST_INTERVAL == 0:  # by number, so that two segments share their anchors
                compute_details(group)
                yield from group[:-1]
                group = group[-1:]
        compute_details(group)
        yield from group

    def find_faces(self, frame: Frame) -> Tracked:
        image = to_eight_bit(to_host(frame.rgb))
        strength = self.get_strength(frame)
        down, across = (new / old for new, old in zip(frame.size, frame.source.size, strict=True))
        found = self.detect(image, self.source_aspect * down / across, down) if strength else []
        faces = [replace(face, weight=strength * face.weight) for face in weigh_faces(image, found, down)]
        return Tracked(frame, image, dict(enumerate(faces)))


def compute_details(group: Sequence[Pending]) -> None:
    for number in {number for pending in group for number in pending.sightings}:
        track = [pending for pending in group if number in pending.sightings]
        details = list_details([pending.sightings[number] for pending in track])
        for pending, detail in zip(track, details, strict=True):
            pending.details[number] = detail


def blend_faces(pending: Pending, previous: Pending) -> None:
    for number in pending.sightings.keys() & previous.sightings.keys():
        match = match_frames(pending.sightings[number].smoothed, previous.sightings[number].smoothed)
        pending.details[number] = blend_detail(pending.details[number], previous.details[number], match)


def finish_faces(pending: Pending) -> Frame:
    details = [(sighting.face, pending.details[number]) for number, sighting in pending.sightings.items()]
    return add_details(pending.frame, details)
