"""Hand the segments of a job to worker processes, while this one reads ahead for scenes and damage."""

import os
import pickle
import queue
import subprocess
import sys
import threading
from collections.abc import Callable, Generator
from contextlib import ExitStack, closing, suppress
from itertools import islice

from image_core.device.processor import default_threads
from image_core.reporting.remarks import Remark
from image_core.upscalers.interface import Upscaler
from osediff_video.job.folder import Job
from osediff_video.media.writing.segment import Segment
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.prefetch import prefetch
from osediff_video.run.look_ahead import survey_segments
from osediff_video.run.processes.layout import (
    can_share,
    choose_task_size,
    count_processes,
    divide_memory,
    estimate_segments,
)
from osediff_video.run.processes.worker import Note, Setup, send_message
from osediff_video.run.segment_loop import SegmentRun, find_bookmark

Event = tuple[int, int | Segment | Note | str]
"""A worker's number with its frames, its segment, a note, or why it has ended: "" if all is done."""

# multiprocessing would run the caller's own script again
PROGRAM = "import sys; sys.path[:] = sys.argv[1:]; from osediff_video.run.processes.worker import serve; serve()"


def share_segments(pipeline: Pipeline, model: Upscaler, job: Job, report: Callable[[int], None]) -> bool:
    """Make the missing segments in several processes, where that pays. Return whether all are made.

    After any failure the caller goes on alone: it needs less memory, and raises what is wrong with the job itself.
    """
    plan = pipeline.plan
    if job.first_pass or not can_share(plan, model, pipeline.analysis.scenes):
        return False
    missing = estimate_segments(plan) - len(job.segments)
    if (count := count_processes(plan, model, missing, pipeline.context_frames, pipeline.lookahead_frames)) == 1:
        return False
    model.report(Remark(f"{count} processes share the segments"))
    with ExitStack() as stack:
        try:
            workers = [start_worker(-(-default_threads() // count), stack) for _ in range(count)]
            setup = pickle.dumps(Setup(
                plan, job.folder, model.loaded_as or {}, model.options, (model.identity, model.kernel),
                model.scheduler.workload_for(*plan.upscaled_size), divide_memory(model, count),
            ))  # fmt: skip
        except (OSError, TypeError, pickle.PicklingError) as error:
            problem = str(error)
        else:
            problem = Pool(pipeline, job, workers).run(setup, report)
    if problem:
        model.report(f"note: a worker stopped ({problem}); continuing in one process")
    return not problem


def start_worker(threads: int, stack: ExitStack) -> subprocess.Popen[bytes]:
    limits = dict.fromkeys(("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"), str(threads))
    command, pipe = [sys.executable, "-c", PROGRAM, *sys.path], subprocess.PIPE
    worker = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, env=os.environ | limits)

    @stack.callback
    def stop() -> None:
        worker.kill()
        worker.communicate()

    return worker


class Pool:
    """Talk to each worker in a thread. Only the caller's thread reports progress and changes the job."""

    def __init__(self, pipeline: Pipeline, job: Job, workers: list[subprocess.Popen[bytes]]) -> None:
        self.pipeline, self.job, self.workers = pipeline, job, workers
        self.events = queue.Queue[Event](1)
        self.is_over, self.reading = False, threading.Lock()
        self.tasks = prefetch(self.list_tasks(), len(workers))

    def run(self, setup: bytes, report: Callable[[int], None]) -> str:
        """Return the first failure, if any."""
        open_frames = dict.fromkeys(range(len(self.workers)), 0)
        threads = [threading.Thread(target=self.attend, args=(number, setup), daemon=True) for number in open_frames]
        try:
            for thread in threads:
                thread.start()
            while open_frames:
                match self.wait_for_event():
                    case number, "":
                        del open_frames[number]
                    case _, str(problem):
                        return problem
                    case _, Note(text):
                        self.pipeline.upscaler.scheduler.report_once(text)
                    case number, Segment() as segment:
                        self.job.add(segment)
                        open_frames[number] = 0
                    case number, int(frames):
                        open_frames[number] = frames
                        report(sum(open_frames.values()))
            return ""
        finally:
            self.is_over = True
            for worker in self.workers:
                worker.kill()
            while any(thread.is_alive() for thread in threads):
                self.wait_for_event()
            self.tasks.close()

    def wait_for_event(self) -> Event | None:
        with suppress(queue.Empty):
            return self.events.get(timeout=0.1)  # without one, Windows ignores Ctrl-C
        return None

    def attend(self, number: int, setup: bytes) -> None:
        answers, messages, has_ended = self.workers[number].stdin, self.workers[number].stdout, False
        assert answers and messages
        with suppress(Exception):
            answers.write(setup)
            answers.flush()
            while not has_ended:
                task = None
                if (message := pickle.load(messages)) is not None:
                    self.events.put((number, message))
                else:
                    with self.reading:
                        has_ended = (task := next(self.tasks, None)) is None
                send_message(answers, task)
        self.events.put((number, "" if has_ended else "it was killed, or the source cannot be read"))

    def list_tasks(self) -> Generator[SegmentRun]:
        """Join the missing segments into tasks, while the video is being read."""
        finished = {segment.index for segment in self.job.segments}
        first = self.job.gaps()[0][0]
        known = find_bookmark(self.job, first)
        total = estimate_segments(self.pipeline.plan)
        with closing(survey_segments(self.pipeline, first, known, is_stopped=lambda: self.is_over)) as runs:
            for run in runs:
                if run.first in finished:
                    continue
                size = choose_task_size(run.first - first, total - run.first, len(self.workers))
                if run.bookmark is None and self.pipeline.plan.source.faults:  # each task decodes all before it
                    size = max(size, (total - first) // (2 * len(self.workers)))
                after = min([run.first + size, *(index for index in finished if index > run.first)])
                for later in islice(runs, after - run.first - 1):
                    run.marks.update(later.marks)
                yield SegmentRun(run.first, after, run.bookmark or known, run.marks)
