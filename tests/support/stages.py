"""Run single stages as the runner does, on frames in memory."""

from dataclasses import replace
from fractions import Fraction

from osediff_video.stage import Format
from osediff_video.warmup import NEVER, Driver, Link, Span


def format_of(frame):
    return Format(*frame.size, 8, Fraction(25), Fraction(1, 25))


def through(stage, frames, segment=1000, start=0, end=NEVER):
    """Return a stage's results from `start` to before `end`. frames: the whole video; it gets those that it needs."""
    frames = [replace(frame, index=index) for index, frame in enumerate(frames)]
    span, source = Span(start, end, segment), format_of(frames[0])
    needed, output = span.needed_by(stage), stage.output(source)
    given = iter(frames[max(0, needed.start) : needed.end])
    return list(Driver(Link(stage, span, output, output.frame_rate != source.frame_rate), given).results())


def stage_of(pipeline, kind):
    """Return the only stage of a class in a pipeline."""
    (stage,) = [stage for stage in pipeline.stages if type(stage) is kind]
    return stage
