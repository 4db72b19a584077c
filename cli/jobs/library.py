"""Read the options for a whole library of videos, and name results as media servers group them."""

from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from cli.printing import say
from osediff_video.workflow.batch.default_scale import fit_task
from osediff_video.workflow.batch.task import Task


@dataclass(frozen=True)
class Library:
    """Hold --only-below, --between and --name."""

    only_below: str | None
    between: str | None
    naming: str = "size"

    def name_results(self, tasks: list[Task], output: Path | None) -> list[Task]:
        """Return the tasks with the names that were asked for.

        output: as the user named it; without one, versions for media servers go into the folders of their sources.
        """
        if self.naming != "media-server":
            return tasks

        from osediff_video.workflow.batch.library import name_version

        named = []
        taken = set[Path]()
        for task in tasks:
            folder = None if task.target == output else (task.target if output else task.source).parent
            name = partial(name_version, folder=folder, only_below=self.only_below, is_taken=taken.__contains__)
            named.append(fit_task(task, name))
            if not named[-1].skip:
                taken.add(named[-1].target)
        note_flat_folders(
            {one.source.parent for one in named if one.source.parent == one.target.parent and not one.skip}
        )
        return named


def note_flat_folders(folders: set[Path]) -> None:
    """Report folders in which a media server would list a result as a second film."""
    from osediff_video.workflow.batch.library import groups_versions

    if flat := sorted(str(folder) for folder in folders if folder.is_dir() and not groups_versions(folder)):
        say(
            f"note: {flat[0]}{f' and {len(flat) - 1} more' * (len(flat) > 1)}: Jellyfin groups the versions of a film "
            "only in a folder of its own, with whose name every file name begins; here results are listed separately"
        )


def pop_library(values: dict[str, Any]) -> Library:
    """Take out of `values` what `library_options` added to it; --background holds from here on."""
    if values.pop("background"):
        from osediff_video.workflow.batch.library import stay_behind_others

        stay_behind_others()
    return Library(values.pop("only_below"), values.pop("between"), values.pop("naming", "size"))
