"""Mark each frame with the scene change that it begins, and with its entry in the list of shots."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

from osediff_video.options.video import VideoOptions
from osediff_video.shots.cuts import SETTLED, mark_cuts, mark_listed_cuts, read_cut_list
from osediff_video.shots.edits import LIVE_LOOKAHEAD
from osediff_video.shots.shot_list import read_shot_list
from osediff_video.types import Frame, VideoInfo


class Scenes:
    """Read the lists of cuts and shots that the options name. Raises MediaError.

    known: the numbers of the frames that begin a scene, if the video was read before. wanted: scene changes matter
    even with `--temporal off`. lookahead: the later frames that detection reads; None is all that it needs.
    """

    def __init__(
        self,
        options: VideoOptions,
        known: Sequence[int] | None = None,
        report: Callable[[str], None] = lambda _: None,
        wanted: bool = False,
        lookahead: int | None = None,
    ) -> None:
        self.known, self.report = known, report
        self.lookahead = LIVE_LOOKAHEAD if options.realtime else lookahead
        self.times = (
            None if options.cuts == "auto" else [] if options.cuts == "off" else read_cut_list(Path(options.cuts))
        )
        self.shots = read_shot_list(Path(options.shots)) if options.shots else ()
        self.counted = any(shot.number is not None for shot in self.shots)
        self.marks_cuts = wanted or self.counted or options.temporal != "off"

    @property
    def context_frames(self) -> int:
        """Return after how many frames the marks no longer depend on where decoding began."""
        return SETTLED if self.marks_cuts and self.known is None else int(bool(self.shots))

    @property
    def needs_whole_video(self) -> bool:
        """Return whether scenes must be counted from the first frame."""
        return self.counted and self.known is None

    def marked(
        self, frames: Iterable[Frame], info: VideoInfo, begin: int = 0, on_cut: Callable[[int], None] = lambda _: None
    ) -> Iterator[Frame]:
        """Yield frames from number `begin` on with `cut` and `settings_index` set, where anything needs them.

        on_cut: called with the number of each frame that begins a scene, before the list of shots adds its own.
        """

        def noted(frames: Iterable[Frame]) -> Iterator[Frame]:
            for position, frame in enumerate(frames, begin):
                if frame.cut:
                    on_cut(position)
                yield frame

        if self.marks_cuts:
            frames = noted(self.with_cuts(frames, info, begin))
        return self.with_settings(frames, info, sum(cut < begin for cut in self.known or ()))

    def with_cuts(self, frames: Iterable[Frame], info: VideoInfo, begin: int = 0) -> Iterator[Frame]:
        """Yield frames from number `begin` on with scene changes marked: as known, listed or detected."""
        if self.known is not None:
            cuts = set(self.known)
            return (replace(frame, cut=position in cuts) for position, frame in enumerate(frames, begin))
        if self.times is None:
            return mark_cuts(frames, info.frame_rate, self.lookahead)
        return mark_listed_cuts(frames, self.times, info)

    def with_settings(self, frames: Iterable[Frame], info: VideoInfo, scenes_before: int = 0) -> Iterator[Frame]:
        """Yield the frames with their entry in the list of shots. A change of entry is a scene change."""
        if not self.shots:
            yield from frames
            return
        number, last, time_s = scenes_before, None, None
        for frame in frames:
            number, time_s = number + frame.cut, info.since_start(frame.pts)
            entry = self.entry(number, time_s)
            yield replace(frame, settings_index=entry, cut=frame.cut or entry != last)
            last = entry
        if time_s is not None:
            self.report_unused(number, time_s)

    def entry(self, number: int, time_s: Fraction) -> int | None:
        """Return the index of the entry for a frame of this scene at this time; None if there is none."""
        started: list[tuple[Fraction, int]] = []
        for index, shot in enumerate(self.shots):
            if shot.number == number:
                return index
            if shot.start_s is not None and shot.start_s <= time_s:
                started.append((shot.start_s, index))
        return max(started)[1] if started else None

    def report_unused(self, number: int, time_s: Fraction) -> None:
        """Report the entries that lie past the last scene or frame: most likely a mistake."""
        for shot in self.shots:
            if shot.number is not None and shot.number > number:
                self.report(f"note: --shots has number {shot.number}, but scene {number} is the last here")
            if shot.start_s is not None and shot.start_s > time_s:
                start, last = float(shot.start_s), float(time_s)
                self.report(f"note: --shots has start {start:g} s, but the last frame here is at {last:g} s")
