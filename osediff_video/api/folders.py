"""Tell a folder of clips from an image sequence, for the functions that take one video."""

from pathlib import Path

from image_core.errors import MediaError
from osediff_video.files.disc_images import refuse_disc
from osediff_video.job.result_store import is_made_of
from osediff_video.sources.albums import is_album
from osediff_video.sources.frame_list import is_visible_image
from osediff_video.sources.kinds import list_videos


def holds_clips(folder: Path, target: Path | None = None) -> bool:
    """Return whether a folder holds videos, and its images are no sequence: unrelated, or no more than the videos.

    Neither the target nor other videos made of the folder count.
    """
    images = sum(map(is_visible_image, folder.iterdir()))
    videos = [path for path in list_videos(folder) if target is None or path.resolve() != target.resolve()]
    if not videos or (images > len(videos) and not is_album(folder)):
        return False
    return not images or not all(is_made_of(video, folder) for video in videos)


def refuse_clips(source: Path, target: Path | None = None) -> None:
    """Raise MediaError for a folder of clips; a disc's gets its own advice."""
    refuse_disc(source)
    if source.is_dir() and holds_clips(source, target):
        raise MediaError(
            f"{source}: is a folder of videos, not an image sequence; pass each path of list_videos(folder), or call "
            "restore(folder) for its videos and photographs"
        )
