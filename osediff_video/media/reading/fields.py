"""Find out what the fields of a video are: of one moment or of two, which comes first, and whether film was telecined.

Two fields of one moment fit together but for the detail and noise of the picture. The more moves between two, the less
they fit. So three pairs tell all: the two fields of a frame, and those that it forms with the next frame.
"""

import itertools
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

import av
import cv2
import numpy as np
from av.container import InputContainer
from av.video.frame import VideoFrame
from av.video.stream import VideoStream
from numpy.typing import NDArray

from osediff_video.media.container import UnreadableError, open_container, readable_packets, video_stream
from osediff_video.media.demuxing.successors import decode_video
from osediff_video.media.interlace.confirmation import StrictEvidence
from osediff_video.media.interlace.evidence import Evidence
from osediff_video.media.interlace.field_pictures import weave_pictures
from osediff_video.media.interlace.measures import is_scrolled
from osediff_video.media.interlace.slow_film import find_slow_film
from osediff_video.media.luma import LumaReader
from osediff_video.types import VideoInfo

Kind = Literal["video", "film", "shifted", "whole"]
"""Fields of two moments; of film after telecine; of one moment, but in two frames; of one moment."""

PLACES = (0.5, 0.25, 0.75, 0.1, 0.9, 0.37, 0.63, 0.17, 0.83, 0.31, 0.69, 0.44)
"""Where to look, as shares of the duration; at the later ones where too little moved to tell."""

ENOUGH = 5
"""So many places that tell something are enough."""

PLACE_FRAMES, LEAST_FRAMES = 32, 8
TALLEST_SD = 576
SEEK_S = 30.0
"""A shorter video is read from its beginning."""

MOVES = 0.2
"""Fits that differ by less, in relation to the best, say nothing."""

MOVED_LEVELS = 10
"""Rows are compared where an image differs by more from the one before."""


class Place(NamedTuple):
    """Hold what was seen in one place. first: above 0 for the top field, below for the bottom one."""

    kind: Kind
    first: float


@dataclass(frozen=True)
class Fields:
    """Hold what the fields of a video are.

    kinds: how many places of each kind there are; none where nothing moves.
    first: the field that comes first, top or bottom, by what moves; "auto" where nothing says so.
    """

    kinds: Counter[str] = field(default_factory=Counter)
    first: Literal["tff", "bff", "auto"] = "auto"


def find_fields(info: VideoInfo, strict: bool = False) -> Fields:
    """Look at several places of a video, until enough of them have told something. Raises MediaError.

    strict: a place counts as other than progressive only with repeated fields, or combs that motion has caused.
    """
    # by region too, where discs and tapes may be: whole frames tell little where only a face moves
    closely = info.interlaced or info.height <= TALLEST_SD
    told: list[Place] = []
    luma = LumaReader()
    for frames in stretches(info):
        images = [luma(frame) for frame in frames]
        place = judged_closely(images, info.interlaced) if closely else classify_fields(images)
        if place and (not strict or place.kind == "whole" or is_confirmed(frames, images)):
            told.append(place)
        if len(told) == ENOUGH:
            break
    first = sum(np.sign(place.first) for place in told if place.kind != "whole" and abs(place.first) > 0.45)
    return Fields(Counter(place.kind for place in told), "tff" if first > 0 else "bff" if first < 0 else "auto")


def is_confirmed(frames: list[VideoFrame], images: list[NDArray[np.uint8]]) -> bool:
    """Return whether consecutive frames repeat fields as telecine does, or have combs that motion has caused."""
    evidence, numbers = StrictEvidence("auto", frames=dict(enumerate(frames))), range(1, len(images) - 1)
    for number, image in enumerate(images):
        evidence.add(number, image)
    return 2 * sum(bool(evidence.pulldown(one)) for one in numbers) > len(numbers) or evidence.shows_motion(numbers)


def judged_closely(images: list[NDArray[np.uint8]], is_flagged: bool) -> Place | None:
    """Do as `classify_fields`, but find film by repeated fields, and let the frames vote on what that leaves open."""
    evidence, numbers = Evidence("auto"), range(1, len(images) - 1)
    for number, image in enumerate(images):
        evidence.add(number, image)

    def share(has: Callable[[int], object]) -> float:
        return sum(bool(has(number)) for number in numbers) / len(numbers)

    if first := find_slow_film(evidence, numbers):  # only the rate of the fields keeps the timing of its pictures
        return Place("video", 1 if first == "tff" else -1)
    kind: Kind
    if share(evidence.pulldown) > 0.5:
        kind = "film"
    elif place := classify_fields(images):
        return place
    elif not is_flagged and share(evidence.is_combed) < 0.1:
        return None
    elif share(lambda number: evidence.own_vote(number) > 0) > 0.6:
        kind = "video"
    elif (shifted := share(evidence.is_shifted)) > 0.6:
        kind = "shifted"
    else:
        is_whole = shifted < 0.1 and share(lambda number: evidence.own_vote(number) < 0) > 0.75
        return Place("whole", 0.0) if is_whole else None
    return Place(kind, 2 * share(lambda number: evidence.first(number) == "tff") - 1)


def classify_fields(images: list[NDArray[np.uint8]]) -> Place | None:
    """Return what the fields of consecutive frames are; None where too little moves, or it fits no kind.

    images: (H, W) each.
    """
    edge = images[0].shape[0] // 20 * 2  # heads of a tape recorder switch in the lowest rows
    images = [image[edge : len(image) - edge] for image in images]
    own = np.array([misfit(image, image) for image in images])
    inside = (own[:-1] + own[1:]) / 2  # as much of the noise of both frames as in the other pairs
    top_later, bottom_later = (
        np.array([misfit(*(pair[::order])) for pair in itertools.pairwise(images)]) for order in (-1, 1)
    )
    pairs = np.stack([inside, top_later, bottom_later])
    worst, best = pairs.max(0), pairs.min(0)
    spread = np.maximum(worst - best, 1e-6)
    scrolls = np.array([is_scrolled(*pair) for pair in itertools.pairwise(images)])
    moves = (worst - best > MOVES * best + 1) & ~scrolls
    if moves.sum() < LEAST_FRAMES:
        return None
    first = float(((bottom_later - top_later) / spread)[moves].mean())
    # 1 where the fields of a frame are of one moment, 0 where all follow each other, -.5 where the next one fits. The
    # means of real clips are .86 to 1, -.15 to .21 and -.3 to -.6
    near = top_later if first > 0 else bottom_later
    position = ((near - inside) / spread)[moves]
    cycle = in_fives(position, np.flatnonzero(moves))
    whole, shifted = float((position > 0.5).mean()), float((position < -0.25).mean())
    if position.std() > 0.4 and cycle > 0.6 and min(whole, shifted) > 0.1 and measure_combing(images, moves) > 0.2:
        return Place("film", first)
    if whole > 0.75:
        return Place("whole", 0.0)
    apart = float(((position >= -0.25) & (position < 0.35)).mean())
    if abs(first) > 0.6 and max(shifted, apart) > 0.6 and measure_combing(images, moves) > 0.5:
        return Place("shifted" if shifted > 0.6 else "video", first)
    return None


def misfit(top: NDArray[np.uint8], bottom: NDArray[np.uint8]) -> float:
    """Return how little the top field of one frame fits the bottom field of another.

    This is the mean square of the second difference over the rows of both together: noise and motion add up in it.
    """
    both = top.copy()
    both[1::2] = bottom[1::2]
    second = cv2.Sobel(both, cv2.CV_16S, 0, 2, ksize=1)[1:-1]
    return cv2.norm(second, cv2.NORM_L2SQR) / max(1, second.size)


def measure_combing(images: list[NDArray[np.uint8]], moves: NDArray[np.bool_]) -> float:
    """Return which share of the images that moved is combed. Looked at last: most videos are known to be whole."""
    return float(np.mean([is_combed(*images[number : number + 2]) for number in np.flatnonzero(moves)]))


def is_combed(before: NDArray[np.uint8], after: NDArray[np.uint8]) -> bool:
    """Return whether, where something moved, rows fit their neighbours less than the next but one.

    Real clips whose fields are of two moments have 3 to 25 times the misfit there, whole images a fifth, and drawn ones
    of few pixels, which change in any row, up to 1.2 times.
    """
    moved, rows = cv2.absdiff(after, before)[2:-2] > MOVED_LEVELS, after.astype(np.float32)
    near, next_but_one = np.diff(rows, 2, axis=0)[1:-1], rows[4:] - 2 * rows[2:-2] + rows[:-4]
    return bool(np.square(near)[moved].sum() > 1.5 * np.square(next_but_one)[moved].sum())


def in_fives(values: NDArray[np.float64], numbers: NDArray[np.int64]) -> float:
    """Return which share of the variance of values follows from their numbers modulo five."""
    means = np.array([values[numbers % 5 == place].mean() for place in numbers % 5])
    return float(means.var() / max(values.var(), 1e-9))


def stretches(info: VideoInfo) -> Iterator[list[VideoFrame]]:
    """Yield consecutive frames from several places. Raises MediaError."""
    with open_container(info.path) as container:
        stream = video_stream(container, info.path)
        stream.codec_context.thread_type = "AUTO"  # the job waits for this
        if info.duration_s is None or info.duration_s < SEEK_S:
            frames = decode_frames(container, stream, info)
            for _ in PLACES:
                yield from enough(frames)
            return
        for share in PLACES:
            with suppress(av.FFmpegError):
                container.seek(round((float(info.begins_s) + share * info.duration_s) * 1_000_000))
                yield from enough(decode_frames(container, stream, info))


def enough(frames: Iterator[VideoFrame]) -> Iterator[list[VideoFrame]]:
    """Yield the next frames of one size, if there are as many as tell something."""
    taken = list(itertools.islice(frames, PLACE_FRAMES))
    taken = [frame for frame in taken if (frame.width, frame.height) == (taken[0].width, taken[0].height)]
    if len(taken) > LEAST_FRAMES:
        yield taken


def decode_frames(container: InputContainer, stream: VideoStream, info: VideoInfo) -> Iterator[VideoFrame]:
    """Yield the frames from where the container is; damage is reported by the reader."""
    pictures = ((frame, None) for packet in readable_packets(container, [stream]) for frame in decode_video(packet))
    with suppress(av.FFmpegError, UnreadableError):
        for frame, _ in weave_pictures(pictures, info.first_field) if info.first_field else pictures:
            yield frame
