"""Attach the optical flow between RGB frames, for the fusion, the temporal blend and any stage that asks for it."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from image_core.upscalers.interface import Upscaler
from osediff_video.options import VideoOptions
from osediff_video.stage import Format, Stage
from osediff_video.temporal.flow import Estimator, dis_flow, flow_threads
from osediff_video.temporal.model_input import as_frame, model_input, with_optical_flow
from osediff_video.types import Frame

FLOW_BYTES = 12
"""Of a source pixel: two numbers of flow and one of confidence, float32."""


class OpticalFlow(Stage):
    """Set `Frame.flow`, and find repeated frames.

    estimate: None only finds those. rough: see `motion`. wanted: for live video, whether the present frame needs flow.
    """

    context, restarts = 1, False

    def __init__(
        self, source: Format, estimate: Estimator | None, rough: bool = False, wanted: Callable[[], bool] | None = None
    ) -> None:
        self.estimate, self.rough, self.wanted = estimate, rough, wanted or (lambda: True)
        self.uses_device = estimate not in (dis_flow, None)
        self.frame_bytes = source.height * source.width * FLOW_BYTES if estimate else 0
        # RAFT has the device or all cores as it is; a live frame would wait for the others in flight
        self.threads = 1 if self.uses_device or wanted else flow_threads(*source.size)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for found in with_optical_flow(frames, 0, self.estimate, self.wanted, self.threads, self.rough):
            step = replace(model_input(found.frame), motion=found.motion, repeated=found.repeated)
            if motion := found.motion:
                step = replace(step, frame=replace(step.frame, flow=motion.flow, flow_confidence=motion.confidence))
            yield as_frame(step)


def flow_estimator(options: VideoOptions, upscaler: Upscaler) -> Estimator:
    """Return DIS, or RAFT with the weights that the options name. Raises CheckpointError."""
    if options.flow == "dis" or options.temporal == "off":
        return dis_flow
    from osediff_video.temporal.raft import load_raft

    return load_raft(Path(options.flow), upscaler.device, upscaler.report)
