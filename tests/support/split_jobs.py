"""Run the parts of a split job, as `plan` and `upscale --segments` do."""

from dataclasses import replace

from osediff_video.planning.order import Split
from osediff_video.run.video import run_video


def plan_job(order, model):
    return run_video(replace(order, split=Split()), lambda _: model)


def make_range(order, model, segments, mixed=False, **hooks):
    return run_video(replace(order, split=Split(segments, mixed)), lambda _: model, **hooks)
