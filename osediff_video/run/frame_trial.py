"""Predict the disk space of an image sequence by running the chain on a few frames.

Lossless frames differ tenfold by content, and twofold by model. `benchmarks.frame_space` compares with real jobs.
"""

import copy
import io
import math
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from itertools import accumulate, islice
from statistics import fmean

import av

from image_core.upscalers.clips import ClipUpscaler
from image_core.upscalers.interface import Upscaler
from image_core.upscalers.lanczos import Lanczos
from osediff_video.chain import build_pipeline
from osediff_video.files.suffixes import PIPE
from osediff_video.media.writing.encoder import Encoder, add_video
from osediff_video.media.writing.frames import count_raw_bytes, measure_image
from osediff_video.media.writing.room import available_bytes, count_sequence_peak, describe_shortage
from osediff_video.options.video import VideoOptions
from osediff_video.pipeline.analysis import Marks
from osediff_video.pipeline.samples import read_place
from osediff_video.planning.plan import VideoPlan
from osediff_video.sources.sampling import find_sampling
from osediff_video.types import Bookmark, Faults, Frame, VideoInfo

SAMPLE_FRAMES = 3
"""At each place; the temporal stages have their effect on the last."""
LEAST_PLACES = 3
MOST_PLACES = 12
FRAMES_PER_PLACE = 24
MOST_PIXELS = 5e7
"""Of all sampled results, unless the least number of places has more."""

MARGIN = 1.2
LANCZOS_MARGIN = 1.6
"""Where Lanczos stands in for a model that is slow or not loaded, and whose detail takes more space."""
NOISE_BYTES = 1.2
"""What a byte of pure noise takes at most when it is compressed."""


@dataclass(frozen=True)
class SequenceSpace:
    """Hold the expected bytes of all frames, and the most that the job takes with its segments, with a margin."""

    bytes: int
    peak_bytes: int


@dataclass
class SampleSource:
    """Provide frames from several places of a source as one short video."""

    info: VideoInfo
    sampled: Sequence[Frame]
    faults: Faults = field(default_factory=Faults)
    last_sign: float = math.inf
    jumps: tuple[()] = ()

    def frames(self, skip: int = 0, bookmark: Bookmark | None = None) -> Iterator[Frame]:  # noqa: ARG002 - as Source
        ticks = max(1, round(1 / (self.info.frame_rate * self.info.time_base)))
        for number, frame in islice(enumerate(self.sampled), skip, None):
            yield replace(frame, pts=number * ticks, duration=ticks)


def warn_of_room(plan: VideoPlan, model: Upscaler | None = None) -> str | None:
    """Return a warning if an image sequence will probably not fit on its disk. Raises as `estimate_sequence`."""
    total = plan.output_frames(plan.info.frame_count_estimate)
    if not (plan.is_sequence and total):
        return None
    available = available_bytes(plan.target)
    most = NOISE_BYTES * count_raw_bytes(plan.encoder)
    if count_sequence_peak(plan.target, total, most, most) <= available:  # no trial is needed
        return None
    space = estimate_sequence(plan, model)
    return describe_shortage(plan.target, space.peak_bytes, available) if space else None


def estimate_sequence(plan: VideoPlan, model: Upscaler | None) -> SequenceSpace | None:
    """Return the space of an image sequence; None if the source has no known length or cannot be sampled.

    model: as `choose_job_model` returns it; None where other processes run it. Raises OseDiffError or OSError.
    """
    total = plan.output_frames(plan.info.frame_count_estimate)
    samples = read_places(plan) if total and plan.path != PIPE else []
    if not (total and samples):
        return None
    margin = MARGIN
    if model is None or isinstance(model, ClipUpscaler) or (model.generative and not model.is_on_gpu):
        model = Lanczos()
        margin = LANCZOS_MARGIN
    stored, written = measure_results(plan, model, samples)
    peak = count_sequence_peak(plan.target, total, margin * stored, margin * written)
    return SequenceSpace(round(total * written), round(peak))


def read_places(plan: VideoPlan) -> list[list[Frame]]:
    """Return consecutive frames from evenly spread places of the selected part."""
    length = plan.info.frame_count_estimate or 0
    affordable = int(MOST_PIXELS / (SAMPLE_FRAMES * math.prod(plan.upscaled_size)))
    places = max(LEAST_PLACES, min(MOST_PLACES, length // FRAMES_PER_PLACE, affordable))
    begins_s = plan.info.begins_s + (plan.options.start_s or 0)
    samples = []
    for place in range(places):
        first = max(0, length - SAMPLE_FRAMES) * (2 * place + 1) // (2 * places)
        samples.append(read_place(plan.source, begins_s + first / plan.info.frame_rate, first, SAMPLE_FRAMES))
    return [sample for sample in samples if sample]


def measure_results(plan: VideoPlan, model: Upscaler, samples: list[list[Frame]]) -> tuple[float, float]:
    """Return the mean bytes of a result in a segment, and as an image."""
    height, width = plan.upscaled_size
    encoding = replace(plan.encoder, height=height, width=width)
    sampling = find_sampling(plan.info)
    last_frames = {end - 1 for end in accumulate(map(len, samples))}
    packets: list[int] = []
    images: list[int] = []
    with av.open(io.BytesIO(), "w", format="matroska") as container:
        encoder = Encoder(add_video(container, encoding), encoding)
        for number, frame in enumerate(upscale_samples(plan, model, samples)):
            packets += [packet.size for packet in encoder.encode(frame)]
            if number in last_frames:
                images.append(measure_image(encoder.converted(frame), encoding, sampling))
        packets += [packet.size for packet in encoder.flush()]
    area = plan.height * plan.width / (height * width)  # a user's stage may resize
    return area * fmean(packets), area * fmean(images)


def upscale_samples(plan: VideoPlan, model: Upscaler, samples: list[list[Frame]]) -> Iterator[Frame]:
    """Yield the result of every sampled frame, by those stages that decide its noise and detail."""
    quiet = copy.copy(model)
    quiet.report = lambda _: None  # the job says it all again
    names = ("temporal", "temporal_strength", "grain", "deinterlacer", "detail_every")
    options = VideoOptions(**{name: getattr(plan.options, name) for name in names})
    plan = replace(plan, options=options, stages=())
    with quiet.scheduler.running(*plan.upscaled_size):
        pipeline = build_pipeline(plan, quiet)
        damage = pipeline.analysis.damage.usual if pipeline.analysis.damage else None
        marks = [Marks(number == 0, None, damage) for sample in samples for number in range(len(sample))]
        source = SampleSource(plan.info, [frame for sample in samples for frame in sample])
        analysis = replace(pipeline.analysis, plan=replace(plan, source=source), known=dict(enumerate(marks)))
        with closing(replace(pipeline, analysis=analysis).frames(for_encoder=True)) as results:
            yield from (frame for _, frame in results)
