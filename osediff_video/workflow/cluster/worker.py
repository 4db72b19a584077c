"""Work for a job that another machine drives: plan its videos, make its segments, hand both back as bytes."""

import math
import os
import queue
import re
import shutil
import sys
import tempfile
import time
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

import psutil

from image_core.device.own_process import configure_libraries
from image_core.errors import OseDiffError
from image_core.models.catalogue import find_model
from image_core.options.upscale import Engine, Precision, UpscaleOptions
from image_core.storage.files import sha256
from image_core.storage.reading import read_input
from image_core.storage.sealed import read_sealed
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.clips import ClipUpscaler
from osediff_video.job.folder import job_folder
from osediff_video.job.manifest import Manifest, build_manifest, describe_computation
from osediff_video.job.ownership import OUR_NAME
from osediff_video.job.resume import backend_changes, choose_job_model
from osediff_video.media.writing.segment import load_segment, segment_file
from osediff_video.planning.order import Order, Split
from osediff_video.planning.plan import VideoPlan, plan_video
from osediff_video.run.video import run_segments
from osediff_video.workflow.cluster.shipping import Shelf

CHUNK_BYTES = 8 << 20
"""Of a file on its way: with a few of them for each worker, memory does not depend on the size of segments."""

TELL_S = 0.5
SCRATCH = "osediff-worker-"
USER = getattr(os, "getuid", lambda: 0)()
"""Number of the user; Windows has none, and says that files are of 0."""

Files = dict[str, bytes]
"""What lies in a job's folder before its first segment, by name."""


@dataclass(frozen=True)
class ModelChoice:
    """Hold what a worker loads. model: a name or a folder. cores: threads that it may use on a CPU; None is all.

    factor: the largest of the batch, for which an automatic model is loaded first; None is the scale.
    """

    model: str
    options: UpscaleOptions
    device: str
    precision: Precision
    engine: Engine = "auto"
    cores: int | None = None
    factor: float | None = None


@dataclass(frozen=True)
class RemoteVideo:
    """Hold one video of a batch as a worker sees it.

    order: its source lies where the order says, or was shipped; of its target only the name counts. shipped: digests of
    the files that do not lie on the worker's machine, by their paths in the order. mixed: see `Job`. recorded: how an
    earlier run computed it, see `recorded_backend`.
    """

    order: Order
    shipped: dict[str, str] = field(default_factory=dict)
    mixed: bool = False
    recorded: dict[str, str] = field(default_factory=dict)


class Worker:
    """Hold a loaded model and make segments with it, in a scratch folder of its own.

    place: folder for scratch and for what is shipped here; None is the system's.
    """

    def __init__(self, choice: ModelChoice, place: str | None = None) -> None:
        configure_libraries()
        self.shelf = Shelf(Path(place or tempfile.gettempdir()) / f"osediff-shelf-{USER}")
        self.choice, self.place = choice, place
        remove_abandoned(Path(place or tempfile.gettempdir()))
        self.scratch = Path(tempfile.mkdtemp(prefix=f"{SCRATCH}{os.getpid()}-", dir=place))
        self.said: list[str] = []
        self.upscaler: Any = None
        self.others: dict[str, Any] = {}  # by how they compute
        self.model = choice.model
        self.asked: dict[str, Any] = {"precision": choice.precision, "engine": choice.engine}
        self.plans: deque[tuple[Order, VideoPlan]] = deque(maxlen=4)

    def lacks(self, digests: list[str]) -> list[str]:
        """Return which of these contents have to be shipped here."""
        return self.shelf.lacks(digests)

    def take(self, digest: str, offset: int, chunk: bytes, last: bool) -> None:
        """Accept a part of a content that was lacking. Raises OutputError."""
        self.shelf.take(digest, offset, chunk, last)

    def has_model(self, digest: str) -> bool:
        """Return whether the model lies here under its name. digest: of the last of its `names`."""
        try:
            found = find_model(self.choice.model)
            return sha256(found.path / found.names[-1]) == digest
        except OseDiffError, OSError:
            return False

    def load(self, bundle: dict[str, str] | None, prefilter: dict[str, str] | None = None) -> dict[str, Any]:
        """Load the model and return what computes here, and where.

        bundle, prefilter: digest of each of their files, where they were shipped. Raises OseDiffError.
        """
        if self.choice.cores:
            os.environ["OMP_NUM_THREADS"] = str(self.choice.cores)  # for the kernel, and for torch when it is imported
        if bundle is not None:
            self.model = self.shelf.model_of(bundle)
        if prefilter is not None:
            options = replace(self.choice.options, prefilter=self.shelf.model_of(prefilter))
            self.choice = replace(self.choice, options=options)
        self.upscaler = self.loaded({})
        model = self.upscaler.for_factor(self.choice.factor or self.choice.options.scale)
        if self.choice.cores and "torch" in sys.modules:
            sys.modules["torch"].set_num_threads(self.choice.cores)
        facts = describe_computation(model, model.uses_torch)
        reads_clips = isinstance(model, ClipUpscaler)
        return {**facts, "model": model.identity, "reads_clips": reads_clips, "pid": os.getpid(), "said": self.said}

    def loaded(self, how: dict[str, Any]) -> Any:
        """Return the model, newly loaded. how: precision and engine, where they are not those that were asked for."""
        choice, report, asked = self.choice, self.said.append, self.asked | how
        load = partial(load_upscaler, self.model, choice.options, report=report, any_factor=True, **asked)
        model = load(device=choice.device)
        if asked["engine"] == "auto" and model.uses_vulkan:
            return load(device="cpu")  # Ray does not count such a GPU, so every worker would take it
        return model

    def upscaler_for(self, video: RemoteVideo) -> Any:
        """Return the model as it computed what there is of a video. Raises OseDiffError."""
        plan = self.plan(video)
        how = backend_changes(video.recorded, choose_job_model(plan, self.upscaler, before=video.recorded), self.asked)
        if how and str(how) not in self.others:
            self.others[str(how)] = self.loaded(how)
        return choose_job_model(plan, self.others[str(how)] if how else self.upscaler, before=video.recorded)

    def manifest(self, video: RemoteVideo) -> Manifest:
        """Return what decides the result. Raises OseDiffError."""
        return build_manifest(self.plan(video), self.upscaler_for(video))

    def plan(self, video: RemoteVideo) -> VideoPlan:
        """Return the plan of a video, made once for all its segments. Raises OseDiffError."""
        order = self.order_of(video, self.scratch)
        if order not in [one for one, _ in self.plans]:
            self.plans.append((order, plan_video(order, room=False, thorough=True)))
        return next(plan for one, plan in self.plans if one == order)

    def order_of(self, video: RemoteVideo, folder: Path) -> Order:
        """Return the order as it is carried out here, with its result in `folder`."""
        order = self.shelf.placed(video.order, video.shipped)
        return replace(order, target=folder / order.target.name)

    def first_pass(self, video: RemoteVideo) -> Files:
        """Survey a video as `plan` does, and return the files of its job. Raises OseDiffError."""
        with tempfile.TemporaryDirectory(dir=self.scratch) as folder:
            plan = replace(self.plan(video), target=Path(folder) / video.order.target.name, split=Split())
            return files_in(run_segments(plan, self.upscaler_for(video), lambda _: None).target)

    def make(self, video: RemoteVideo, files: Files, index: int, count: int = 1) -> Iterator[Any]:
        """Make `count` consecutive segments, and send each when it is finished.

        Yields for each its frames done (int), then its file in chunks (bytes), then its record (dict). Raises
        OseDiffError or OSError.
        """
        segments = range(index, index + count)
        split = Split(segments, video.mixed)
        with tempfile.TemporaryDirectory(dir=self.scratch) as name:
            plan = replace(self.plan(video), target=Path(name) / video.order.target.name, split=split)
            folder = job_folder(plan.target)
            folder.mkdir(mode=0o700)
            for file, content in files.items():
                (folder / file).write_bytes(content)

            def work(tell: Callable[[int], None]) -> None:
                run_segments(plan, self.upscaler_for(video), lambda state: tell(state.frames))

            unsent = deque(segments)
            sent_frames = 0
            for frames in told(work):
                while len(unsent) > 1 and (segment := load_segment(folder, unsent[0])):
                    yield from send_segment(folder, unsent.popleft())
                    sent_frames += len(segment.order)
                yield max(0, frames - sent_frames)
            for number in unsent:
                yield from send_segment(folder, number)

    def close(self) -> None:
        """Remove the scratch folder."""
        shutil.rmtree(self.scratch, ignore_errors=True)


def send_segment(folder: Path, index: int) -> Iterator[Any]:
    """Yield the file of a finished segment in chunks, then its record. Raises OSError."""
    record = read_sealed(segment_file(folder, index).with_suffix(".json"))
    assert record is not None
    with segment_file(folder, index, bool(record["file_bytes"])).open("rb") as stream:
        while chunk := stream.read(CHUNK_BYTES):
            yield chunk
    yield record


def told(work: Callable[[Callable[[int], None]], None]) -> Iterator[int]:
    """Run `work` in a thread and yield what it tells, now and then. Raises what it raises."""
    news = queue.Queue[int | None]()
    future = ThreadPoolExecutor(1, "segment").submit(work, news.put)
    future.add_done_callback(lambda _: news.put(None))
    said = -math.inf
    while (frames := news.get()) is not None:
        if time.monotonic() - said > TELL_S:
            said = time.monotonic()
            yield frames
    future.result()


def files_in(folder: Path) -> Files:
    """Return what a plan wrote to its folder, but for the lock."""
    ours = (path for path in folder.iterdir() if OUR_NAME.fullmatch(path.name))
    return {path.name: read_input(path) for path in ours if path.suffix in (".json", ".npy")}


def remove_abandoned(place: Path) -> None:
    """Remove scratch folders of workers that were killed."""
    for path in place.glob(f"{SCRATCH}*"):
        match = re.match(rf"{SCRATCH}(\d+)-", path.name)
        with suppress(OSError):
            if match and not psutil.pid_exists(int(match[1])) and path.stat().st_uid == USER:
                shutil.rmtree(path, ignore_errors=True)
