"""Make the segments that the parent process asks for. Messages are pickles on standard input and output."""

import math
import os
import pickle
import queue
import signal
import threading
from collections.abc import Callable
from pathlib import Path
from typing import IO, Any, NamedTuple

import cv2

from image_core.device.memory import Workload
from image_core.device.own_process import configure_libraries, keep_memory, take_long_turns
from image_core.device.processor import default_threads
from image_core.errors import CheckpointError, MediaError
from image_core.options.upscale import UpscaleOptions
from image_core.reporting.remarks import Remark
from image_core.upscalers.by_name import load_upscaler
from osediff_video.chain import build_pipeline
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.segment_loop import write_segments


class Setup(NamedTuple):
    """Hold what a worker is told first. identity: the model's, and its kernel."""

    plan: VideoPlan
    folder: Path
    loaded_as: dict[str, Any]
    options: UpscaleOptions
    identity: tuple[str, str]
    workload: Workload
    most_bytes: int


class Note(NamedTuple):
    text: str


def send_message(pipe: IO[bytes], message: object) -> None:
    pipe.write(pickle.dumps(message))
    pipe.flush()


def read_messages(pipe: IO[bytes], inbox: queue.Queue[Any]) -> None:
    try:
        while True:
            inbox.put(pickle.load(pipe))
    finally:
        os._exit(0)  # at once: the parent is gone, and a resumed job may write the same files


def serve() -> None:
    """Send the frames of the open segment after each, a `Note`, a `Segment`, None after a task, or why it fails.

    Each message is answered, so that a parent that pauses stops its workers. The answer to None is the next task.
    """
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    configure_libraries()
    keep_memory()
    take_long_turns()
    cv2.setNumThreads(default_threads())
    inbox, output = queue.Queue[Any](), os.fdopen(os.dup(1), "wb")
    pipe = os.fdopen(os.dup(0), "rb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)  # on Windows, a library that loads waits for a pending read there
    os.dup2(2, 1)  # libraries may print
    threading.Thread(target=read_messages, args=(pipe, inbox), daemon=True).start()

    def ask(message: object) -> Any:
        send_message(output, message)
        return inbox.get()

    try:
        run_tasks(inbox.get(), ask)
    except Exception as error:
        send_message(output, str(error) or type(error).__name__)
    finally:
        os._exit(0)  # Python would abort on the thread that reads


def run_tasks(setup: Setup, ask: Callable[[object], Any]) -> None:
    notes = list[str]()
    # an automatic name stands for its one-step model
    model = load_upscaler(**setup.loaded_as, report=notes.append).for_factor(math.inf)
    if (model.identity, model.kernel) != setup.identity:
        raise CheckpointError("it loaded another model")
    model.planner.most_bytes = setup.most_bytes
    model = model.with_options(setup.options)
    plan = setup.plan

    def report(frames: int) -> None:
        while notes:
            if not isinstance(note := notes.pop(0), Remark):
                ask(Note(note))
        ask(frames)

    def check_source() -> None:
        if plan.source.faults.cut_short:  # it may be whole for the others
            raise MediaError("the source ends early")

    with model.scheduler.running(*plan.upscaled_size):
        model.scheduler.use_workload(*plan.upscaled_size, setup.workload)
        pipeline = build_pipeline(plan, model)
        notes.clear()  # the parent has said these
        while task := ask(None):
            write_segments(pipeline, task, setup.folder, report, ask, check_source)
            check_source()
