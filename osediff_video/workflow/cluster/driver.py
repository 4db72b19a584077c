"""Drive a batch of videos that workers make: hand out what is to be done, and take notice of how it went."""

import math
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from typing import TYPE_CHECKING, Any

from image_core.device.installation import record
from image_core.errors import OseDiffError, OutputError
from osediff_video.job.gaps import repair_earlier_job
from osediff_video.job.manifest import Manifest
from osediff_video.job.stopwatch import Stopwatch
from osediff_video.planning.room import warn_of_room
from osediff_video.run.video import Result
from osediff_video.types.progress import Progress
from osediff_video.workflow.batch.runner import Runner
from osediff_video.workflow.batch.task import Outcome
from osediff_video.workflow.batch.videos import describe_plan, judge_result
from osediff_video.workflow.cluster.board import Board, Piece, choose_run_length
from osediff_video.workflow.cluster.incoming import Incoming, expect
from osediff_video.workflow.cluster.machines import Machines
from osediff_video.workflow.cluster.options import CORES_EACH, FarmOptions
from osediff_video.workflow.cluster.video_job import VideoJob

if TYPE_CHECKING:
    from osediff_video.workflow.cluster.ray_workers import Event, Member, WorkerPool

PATIENCE_S, GROW_S = 0.5, 3.0
WAIT_S = 60.0
"""How long the command waits for a machine when none has room for a worker."""


class Driver:
    """Hold the videos of a batch, what is to be done, and who does it. held: ends what was begun, whatever happens."""

    pool: "WorkerPool"

    def __init__(self, videos: list[VideoJob], settings: FarmOptions, runner: Runner, held: ExitStack) -> None:
        self.videos = videos
        self.settings = settings
        self.runner = runner
        self.listener = runner.listener
        self.held = held
        self.board, self.machines = Board(), Machines(settings.mixed, record("torch")["Version"] or "")
        self.incoming: dict[str, Incoming] = {}
        held.callback(self.forget_all)
        self.finishing: dict[int, Future[Result]] = {}
        self.hand = held.enter_context(ThreadPoolExecutor(1, "finish"))
        self.watch = held.enter_context(Stopwatch())
        self.errors: dict[Piece, str] = {}
        self.told: set[str] = set()
        self.reads_clips = False
        self.lonely_since: float | None = None
        self.started = 0.0  # when the first segment was there to be made: what comes before is no measure of speed
        for number, video in enumerate(videos):
            self.board.add(Piece(number, "manifest"))
            self.machines.follow(video.began_with())

    def run(self, pool: "WorkerPool") -> None:
        """Work until every video is over. Raises OutputError when no worker is left that could."""
        self.pool, grown = pool, 0.0
        while not all(video.is_over for video in self.videos):
            if not pool.members or time.monotonic() - grown > GROW_S:
                pool.grow(self.closed)
                grown = time.monotonic()
            for member in list(pool.members):
                if member.state == "idle":
                    self.employ(member)
            self.check_work_goes_on()
            for event in pool.events(PATIENCE_S):
                self.on_event(event)
            self.gather_finished()
            self.say_progress()

    @property
    def closed(self) -> set[str]:
        """Return the machines that get no work."""
        return {*self.machines.unfit, *self.board.bad}

    def employ(self, member: "Member") -> None:
        """Give an idle worker something to do."""
        piece = None if member.node in self.closed else self.board.begin(member.name, member.node)
        if piece is None:
            return
        video = self.videos[piece.video]
        try:
            if video.shipped:
                self.pool.supply(member, video.shipped)
        except OutputError as error:
            self.pool.dismiss(member)
            self.on_failure(member, str(error))
            return
        if piece.kind == "segment":
            self.pool.make(member, video.remote, video.files, piece.index, self.board.count_run(member.name))
        else:
            self.pool.call(member, piece.kind, video.remote)

    def on_event(self, event: "Event") -> None:
        """Take notice of what a worker did."""
        member, name = event.member, event.member.name
        if event.kind == "ready":
            self.on_ready(member, event.value)
        elif event.kind == "unfit":
            self.leave_out(member.node, str(event.value))
        elif event.kind == "lost":
            self.on_loss(member, event.value)
        elif name not in self.board.running:
            self.forget(name)  # of a video that is over
        elif event.kind == "failed":
            self.on_failure(member, event.value)
        elif event.kind == "news":
            self.on_news(member, event.value)
        else:
            self.accept(member, event.value)

    def on_ready(self, member: "Member", facts: dict[str, Any]) -> None:
        """Judge the machine of a worker that has loaded the model."""
        self.reads_clips = facts["reads_clips"]
        for sentence in facts["said"]:
            if sentence not in self.told:
                self.told.add(sentence)
                self.listener.show_message(sentence)
        if (why := self.machines.judge(facts)) is not None:
            self.leave_out(member.node, why)

    def leave_out(self, node: str, why: str) -> None:
        """Give a machine no work, and say so."""
        self.machines.leave_out(node, why)
        self.listener.show_message(f"{node}: left out: {why}")

    def on_news(self, member: "Member", item: Any) -> None:
        """Take what a worker sends of its segment, which is finished when its record arrives."""
        piece = self.board.running[member.name][0]
        came = self.incoming.setdefault(member.name, expect(self.videos[piece.video].job.folder))
        try:
            came.take(item)
        except OSError as error:
            self.disk_fails(piece, error)
            return
        if came.record is not None:
            self.accept(member, self.incoming.pop(member.name))

    def on_loss(self, member: "Member", why: str) -> None:
        """Let others do the work of a worker that is no more."""
        self.forget(member.name)
        piece, given_up = self.board.lost(member.name)
        self.listener.show_message(
            f"{member.node}: lost ({why}){'; its work is done again' if piece and not given_up else ''}"
        )
        if piece is not None and given_up:
            self.end(piece.video, f"{piece}: lost with {self.board.losses[piece]} workers, the last time: {why}")

    def on_failure(self, member: "Member", error: Any) -> None:
        """Let what failed be tried again, or give up its video."""
        self.forget(member.name)
        piece, given_up = self.board.failed(member.name, member.node)
        self.errors[piece] = str(error)
        self.listener.show_message(f"{member.node}: {error}")
        if member.node in self.board.bad:
            self.listener.show_message(f"{member.node}: gets no more work, since everything fails there")
        if given_up:
            self.end(piece.video, str(error))

    def accept(self, member: "Member", value: Any) -> None:
        """Take what a worker has finished."""
        piece, overtaken = self.board.done(member.name, member.node)
        for name in overtaken:
            self.forget(name)
        video = self.videos[piece.video]
        try:
            if piece.kind == "manifest":
                self.begin(piece.video, value)
            elif piece.kind == "first_pass":
                video.take_first_pass(value)
                self.hand_out(piece.video)
            else:
                self.adopt(piece, value)
        except OseDiffError as error:
            self.end(piece.video, str(error))
        except OSError as error:
            self.disk_fails(piece, error)

    def begin(self, number: int, manifest: Manifest) -> None:
        """Take hold of the job of a video, since it is known what decides its bits. Raises OSError or OseDiffError."""
        video = self.videos[number]
        if (result := video.earlier(manifest)) is not None:
            for note in result.notes:
                self.listener.show_message(f"note: {result.target}: {note}")
            self.conclude(video, result)
            self.end(number)
            return
        self.listener.show_start(describe_plan(video.task, video.plan))
        if warning := warn_of_room(video.plan):
            self.listener.show_message(f"warning: {warning}")
        job = self.held.enter_context(video.open(manifest))
        repair_earlier_job(video.plan, job)
        for note in job.notes:
            self.listener.show_message(f"{video.task.source}: {note}")
        if job.first_pass is None:
            self.board.add(Piece(number, "first_pass"))
        else:
            self.hand_out(number)

    def hand_out(self, number: int) -> None:
        """Put the missing segments of a video on the board, or finish it. Raises OutputError."""
        video = self.videos[number]
        video.resumed = video.done
        video.files = self.pool.shared(video.plan_files())
        self.started = self.started or self.watch.read()
        missing = list(video.missing())
        if self.reads_clips:
            unfinished = sum(not one.is_over for one in self.videos)
            workers = math.ceil(len(self.pool.members) / unfinished) or 1
            self.board.run_lengths[number] = choose_run_length(len(missing), video.plan.segment_frames, workers)
        for index, cost in missing:
            self.board.add(Piece(number, "segment", index, cost))
        self.finish_if_whole(number)

    def adopt(self, piece: Piece, came: Incoming) -> None:
        """Let a segment that came join its job; one that is damaged is made again. Raises OSError or OseDiffError."""
        video = self.videos[piece.video]
        if video.adopt(piece.index, came):
            self.finish_if_whole(piece.video)
        else:
            self.listener.show_message(
                f"segment {piece.index} of {video.task.source} arrived damaged: it is made again"
            )
            self.board.add(piece)

    def finish_if_whole(self, number: int) -> None:
        """Put a video together in a thread of its own when its last segment is there."""
        video = self.videos[number]
        if number not in self.finishing and not video.job.gaps():
            for name in self.board.drop(number):  # slow ones, whose files must not arrive in a folder that goes
                self.forget(name)
            progress = partial(self.listener.show_progress, video.task)
            self.finishing[number] = self.hand.submit(video.put_together, progress)

    def gather_finished(self) -> None:
        """Tell the results of videos that were put together."""
        for number, future in list(self.finishing.items()):
            if not future.done():
                continue
            del self.finishing[number]
            try:
                self.conclude(self.videos[number], future.result())
            except (OseDiffError, OSError) as error:
                self.end(number, str(error))
            else:
                self.end(number)

    def conclude(self, video: VideoJob, result: Result) -> None:
        """Take the runner's steps after a job, and report it."""
        self.listener.show_outcome(self.runner.conclude(judge_result(describe_plan(video.task, video.plan), result)))

    def end(self, number: int, error: str | None = None) -> None:
        """End the work on a video, for good or for ill."""
        video = self.videos[number]
        for name in self.board.drop(number):
            self.forget(name)
        video.is_over, video.files = True, None
        if error is not None:
            self.listener.show_outcome(Outcome(video.task, "failed", error))
        if video.opened is not None:
            video.opened.leave()

    def disk_fails(self, piece: Piece, error: OSError) -> None:
        """End a video whose folder cannot be written."""
        video = self.videos[piece.video]
        self.end(piece.video, f"{video.plan.target}: {error}; finished segments are kept: make room and run again")

    def forget(self, name: str) -> None:
        """Discard what a worker was sending."""
        if (came := self.incoming.pop(name, None)) is not None:
            came.discard()

    def forget_all(self) -> None:
        """Discard what is still on its way, however the batch ended."""
        for name in list(self.incoming):
            self.forget(name)

    def check_work_goes_on(self) -> None:
        """End what nobody can do. Raises OutputError when there is nobody at all who could work."""
        members = self.pool.members
        if members:
            self.lonely_since = None
        if self.finishing or self.board.running or any(member.state != "idle" for member in members):
            return
        if any(member.node not in self.closed for member in members):
            for piece in list(self.board.waiting):
                if not self.videos[piece.video].is_over:
                    self.end(
                        piece.video, f"{piece} fails on every machine: {self.errors.get(piece, 'nobody may do it')}"
                    )
        elif members:
            why = self.machines.reasons() or "everything fails there"
            raise OutputError(f"no worker is left that can work: {why}; finished segments are kept")
        else:
            self.wait_for_room()

    def wait_for_room(self) -> None:
        """Wait a while for a machine that has room for a worker. Raises OutputError when none comes."""
        if self.lonely_since is None:
            self.lonely_since = time.monotonic()
            self.listener.show_message(f"no machine has room for a worker: waiting {WAIT_S:g} s for one")
        elif time.monotonic() - self.lonely_since > WAIT_S:
            needed = self.settings.cores or CORES_EACH
            raise OutputError(
                f"no machine of the cluster has {needed} cores for a worker (--worker-cores), or a GPU; finished "
                "segments are kept: run again when one is there"
            )

    def say_progress(self) -> None:
        """Tell how far all videos are together."""
        videos = [video for video in self.videos if not video.is_over or video.opened]
        totals = [video.total for video in videos]
        done = sum(video.done for video in videos) + sum(came.frames for came in self.incoming.values())
        resumed = sum(video.resumed for video in videos)
        if done > resumed and not all(video.is_over for video in videos):
            total = None if None in totals else sum(total or 0 for total in totals)
            progress = Progress(done, total, self.watch.read() - self.started, resumed)
            self.listener.show_progress(videos[0].task, progress)
