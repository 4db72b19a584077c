"""Follow a whole library of videos: choose, keep the hours, and tell in the end what became of it."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from cli.printing import say

if TYPE_CHECKING:
    from osediff_video.options import Order, VideoOptions
    from osediff_video.run import Progress
    from osediff_video.types import VideoInfo
    from osediff_video.workflow.hours import Hours


@dataclass
class Library:
    """Follow several videos. skipped: how many for each reason. failed: their names."""

    only_below: str | None
    hours: "Hours | None"
    naming: str
    done: int = 0
    skipped: Counter[str] = field(default_factory=Counter)
    failed: list[str] = field(default_factory=list)
    latest: "tuple[Order, Progress] | None" = None

    def look(self, source: Path) -> "tuple[VideoInfo | None, str | None]":
        """Return the facts of a video, if they count, and why it is not made, None where it is. Raises MediaError."""
        if not self.only_below and self.naming == "size":
            return None, None  # who asks for one video gets it

        from osediff_video.workflow.library import look

        return look(source, self.only_below)

    def may_work(self) -> bool:
        """Return whether it is time to work."""
        return self.hours is None or self.hours.are_now()

    def wait(self, left: "Sequence[Order]" = ()) -> None:
        """Tell what became of all so far, and return when it is time to work. left: what waits."""
        if self.hours is not None:
            if self.done or self.failed or self.latest:
                self.tell(left)
            say(f"waiting: --between {self.hours}")
            self.hours.wait()

    def watched(
        self, progress: "Callable[[Progress], None]", order: "Order | None" = None
    ) -> "Callable[[Progress], None]":
        """Return a `progress` that raises TimeIsUpError when it is no time to work any more. order: what is made."""
        if self.hours is None:
            return progress

        def noted(state: "Progress") -> None:
            self.latest = (order, state) if order else None
            progress(state)

        return self.hours.checked(noted)

    def chosen(
        self, pairs: list[tuple[Path, Path]], scale: float, options: "VideoOptions", output: Path | None
    ) -> list[tuple[Path, Path]]:
        """Return the pairs that are to be made, with the names of results that were asked for.

        output: as the user named it; without one, versions for media servers go into the folders of their sources.
        """
        from image_core.errors import OseDiffError
        from osediff_video.workflow.library import is_made, version_in

        kept = []
        taken = set[Path]()
        for source, target in pairs:
            try:
                info, reason = self.look(source)
                if reason:
                    self.skipped[reason] += 1
                    continue
                if self.naming == "media-server" and info and target != output:
                    place = source if output is None else target
                    suffix = target.suffix
                    target = version_in(place.parent, source, info, scale, options).with_suffix(suffix)
                    if target in taken:
                        target = version_in(place.parent, source, info, scale, options, is_taken=True)
                        target = target.with_suffix(suffix)
                    if target.exists() and not is_made(target):  # an original, which --overwrite is not meant for
                        self.skipped["there in that size"] += 1
                        continue
            except OseDiffError:  # the job itself tells of it
                pass
            kept.append((source, target))
            taken.add(target)
        if self.naming == "media-server":
            note_flat_folders({source.parent for source, target in kept if source.parent == target.parent})
        return kept

    def ended(self, source: Path, target: Path, is_well: bool, is_earlier: bool) -> None:
        """Note how a video ended. is_earlier: an earlier run had finished it."""
        if not is_well:
            self.failed.append(source.name)
        elif is_earlier:
            self.skipped["finished before"] += 1
        else:
            self.done += 1
            self.keep_subtitles(source, target)

    def keep_subtitles(self, source: Path, target: Path) -> None:
        """Copy the subtitles beside a source to a version for media servers; what cannot be copied is said."""
        if self.naming == "media-server" and target.is_file():
            from osediff_video.workflow.library import copy_subtitles

            try:
                copy_subtitles(source, target)
            except OSError as error:  # the night goes on
                say(f"{source}: its subtitles cannot be copied ({error})")

    def tell(self, left: "Sequence[Order]" = ()) -> None:
        """Say in one line what became of all. left: what waits for the next time."""
        about = ""
        if left and self.latest:
            from cli.units import clock
            from osediff_video.workflow.hours import time_left

            left_s = time_left(left, *self.latest)
            about = f", about {clock(left_s)} of work" if left_s else ""
        reasons = ", ".join(f"{count} {reason}" for reason, count in self.skipped.items())
        parts = [
            f"{self.done} done",
            f"{self.skipped.total()} left out ({reasons})" if reasons else "",
            f"{len(self.failed)} failed ({', '.join(self.failed[:5])}{', ...' * (len(self.failed) > 5)})"
            if self.failed
            else "",
            f"{len(left)} left for the next time{about}" if left else "",
        ]
        say(f"summary: {', '.join(filter(None, parts))}")


def note_flat_folders(folders: set[Path]) -> None:
    """Report folders in which a media server would list a result as a second film."""
    from osediff_video.workflow.media_server import groups_versions

    if flat := sorted(str(folder) for folder in folders if folder.is_dir() and not groups_versions(folder)):
        say(
            f"note: {flat[0]}{f' and {len(flat) - 1} more' * (len(flat) > 1)}: Jellyfin groups the versions of a film "
            "only in a folder of its own, with whose name every file name begins; here results are listed separately"
        )


def pop_library(values: dict[str, Any]) -> Library:
    """Take out of `values` what `library_options` added to it; --background holds from here on."""
    if values.pop("background"):
        from osediff_video.workflow.library import stay_behind_others

        stay_behind_others()
    return Library(values.pop("only_below"), values.pop("hours"), values.pop("naming"))
