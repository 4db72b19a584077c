"""Compute VMAF with the filter `libvmaf` of PyAV's FFmpeg."""

import gc
import json
import tempfile
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import av.filter
import numpy as np
from numpy.typing import NDArray

from osediff_video.types import ColorTags, Frame, Planes
from osediff_video.types.color import BT709

MIN_SIDE = 33
"""libvmaf's coarsest scale reads past the edge of smaller frames."""

TIME_BASE = Fraction(1, 25)


def luma_of(frame: Frame) -> NDArray[np.uint8]:
    """Return the luma as VMAF was trained on it: 8 bits, limited range."""
    planes = frame.planes or Planes.from_rgb(frame.image, 8, ColorTags(BT709, BT709, BT709, False))
    limited = planes.converted(8, replace(planes.color, full_range=False), planes.subsampling, planes.siting)
    return np.asarray(limited.y, np.uint8)


class Vmaf:
    """Score frames as they come; memory does not depend on their number."""

    def __init__(self) -> None:
        self.graph: av.filter.Graph | None = None
        self.count = 0

    def add(self, result: NDArray[np.uint8], reference: NDArray[np.uint8]) -> None:
        """Compare the next two luma planes. Frames that are too small, or an FFmpeg without libvmaf, give no score."""
        if min(result.shape) < MIN_SIDE or "libvmaf" not in av.filter.filters_available:
            return
        if self.graph is None:
            self.open(*result.shape)
        for source, luma in zip(self.sources, (result, reference), strict=True):
            frame = av.VideoFrame.from_ndarray(np.stack([luma] * 3), "yuv444p")  # the model ignores chroma
            frame.pts, frame.time_base = self.count, TIME_BASE
            source.push(frame)
        self.count += 1
        self.drain()

    def open(self, height: int, width: int) -> None:
        self.folder, self.graph = tempfile.TemporaryDirectory(), av.filter.Graph()
        vmaf = self.graph.add("libvmaf", log_path=str(Path(self.folder.name, "log.json")), log_fmt="json")
        self.sources = [
            self.graph.add_buffer(None, width, height, av.VideoFormat("yuv444p"), None, TIME_BASE) for _ in range(2)
        ]
        for number, source in enumerate(self.sources):
            source.link_to(vmaf, 0, number)
        vmaf.link_to(self.graph.add("buffersink"))
        self.graph.configure()

    def drain(self) -> None:
        with suppress(av.BlockingIOError, av.EOFError):
            while self.graph is not None:
                self.graph.pull()

    def means(self) -> dict[str, float]:
        """End the comparison, and return the mean as "vmaf"; nothing if no frame was scored."""
        if self.graph is None:
            return {}
        while self.sources:
            self.sources.pop().push(None)
        self.drain()
        self.graph = None
        gc.collect()  # the filter writes its log when it is freed, and PyAV's graph has reference cycles
        with self.folder as folder:
            return {"vmaf": json.loads(Path(folder, "log.json").read_bytes())["pooled_metrics"]["vmaf"]["mean"]}
