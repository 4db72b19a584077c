"""Read a few frames from several places of a source, and repair them as the chain does before the model."""

import copy
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from itertools import islice

from image_core.device.processor import default_threads
from image_core.errors import MediaError
from image_core.storage.reading import suppress_damage
from osediff_video.files.suffixes import PIPE
from osediff_video.media.reading.glimpse import glimpse
from osediff_video.media.reading.reader import VideoSource
from osediff_video.options.video import VideoOptions
from osediff_video.prefetch import parallel_map
from osediff_video.sources.open import as_sequence
from osediff_video.stage import Format, Stage
from osediff_video.stages import optional
from osediff_video.stages.deinterlace import Deinterlace, uses_network
from osediff_video.stages.motion import Motion
from osediff_video.types import Frame, Source

PLACES, SECONDS_PER_PLACE = (3, 9), 5
"""A video is sampled in so many places, at least and at most."""

FILM_FRAMES = 4
"""Flicker and dirt in a pair of frames are found from so many."""


class PairRepair:
    """Give the damage estimator what the model will see, without a pass over the whole video. Runs on the CPU."""

    def __init__(self, options: VideoOptions | None = None, deinterlacer: str = "network") -> None:
        options = options or VideoOptions()
        self.deinterlaces = uses_network(options, deinterlacer)
        self.deinterlace = Deinterlace()
        self.film_stages: list[Callable[[], Stage]] = []
        if options.deflicker:
            self.film_stages.append(optional.Deflicker)
        if options.despot:
            self.film_stages.append(optional.Despot)
        self.frames = FILM_FRAMES if self.film_stages else 2

    def __call__(self, sample: Sequence[Frame]) -> list[Frame]:
        """Return the first two of up to `frames` consecutive frames."""
        if self.deinterlaces:
            sample = list(self.deinterlace.run(iter(sample)))
        stages = [stage() for stage in self.film_stages]
        frames = relate_frames(sample) if stages else iter(sample)
        for stage in stages:
            frames = stage.run(frames)
        return list(islice(frames, 2))


def relate_frames(sample: Sequence[Frame]) -> Iterator[Frame]:
    """Prepare consecutive frames for the repairs of film."""
    from osediff_video.stages.film.window import USUAL_RATE

    motion = Motion(Format(*sample[0].size, 8, Fraction(1), Fraction(1)), (), repairs_film=True)
    numbered = (replace(frame, index=index) for index, frame in enumerate(sample))
    return motion.run(optional.Pictures(USUAL_RATE).run(numbered))


def read_samples(source: Source, frames: int) -> Iterator[list[Frame]]:
    """Yield up to so many consecutive frames from evenly spread places; none of a non-seekable input."""
    info = source.info
    sequence = as_sequence(source)
    if info.path == PIPE or not (sequence or isinstance(source, VideoSource)):
        return
    duration_s = Fraction(info.duration_s or 0)
    count = min(max(PLACES[0], round(duration_s / SECONDS_PER_PLACE)), PLACES[1]) if duration_s else 1

    def read(place: int) -> list[Frame]:
        share = Fraction(2 * place + 1, 2 * count)
        number = int(share * len(sequence.paths)) if sequence else 0
        return read_place(source, info.begins_s + share * duration_s, number, frames)

    # the first frame waits for this
    yield from filter(None, parallel_map(range(count), read, min(default_threads(), PLACES[0])))


def read_place(source: Source, time_s: Fraction, number: int, frames: int) -> list[Frame]:
    """Return up to so many frames: of a video from a time on, of any other source from the frame with a number."""
    with suppress_damage(MediaError):  # the job reports it when it gets there
        if isinstance(source, VideoSource):
            return glimpse(source, time_s, frames)
        # a copy, since reading resets a source's count of faults
        return list(islice(copy.copy(source).frames(number), frames))
    return []
