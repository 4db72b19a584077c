"""Upscale the pages of an image file, and write them with whatever else the result's format cannot hold."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path

from image_core.errors import ImageError
from image_core.options.upscale import AsPublished
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import list_image_stages
from osediff_video.files.privacy import find_guards
from osediff_video.files.target import name_page
from osediff_video.images.image_file import ImageFile, writing_beside
from osediff_video.images.restore import check_nothing_is_lost, restore_file
from osediff_video.job.companions.placing import Companions
from osediff_video.job.ending import CompleteRecord, copy_date, place_result
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.result_store import is_made_of
from osediff_video.media.cut import WHOLE
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.output_format import output_size
from osediff_video.run.video import require_verified, run_video
from osediff_video.sources.identity import stamp_of


@dataclass
class ImageJob:
    """Hold an image in work, and collect the notes on it. The methods raise OseDiffError or OSError.

    scratch: a folder for companions that wait for their place.
    """

    order: Order
    model: Upscaler
    as_published: AsPublished | None
    record: ResultRecord
    companions: Companions
    scratch: Path
    notes: list[str] = field(default_factory=list)

    def upscale(self, page: ImageFile) -> ImageFile:
        """Return a page upscaled, as the target can hold it."""
        order = self.order
        if order.options.strict:
            check_nothing_is_lost(page, order.target, self.as_published is not None)
        size = output_size(page.image.shape[0], page.image.shape[1], order.scale, order.options.size)
        stages = [*list_image_stages(self.model), *order.stages]
        name = str(order.source)
        made, notes = restore_file(self.model, page, name, size, self.as_published, order.options.record, stages)
        result, lost = made.fitted(order.target.suffix)
        self.notes += [*page.notes, *notes, *lost]
        return result

    def write(
        self,
        target: Path,
        image: ImageFile,
        overwrite: bool,
        pages: Iterable[ImageFile] | None = None,
        complete: CompleteRecord | None = None,
    ) -> None:
        """Write a result with its record. pages: the further ones of a TIFF."""
        order = self.order
        companions = self.companions if target == order.target else None
        guards = find_guards(order.source, target) if order.keeps_private else ()
        with writing_beside(target, image, guards, pages) as part:
            if stamp_of([order.source]) != self.record.source.stamp:
                raise ImageError(
                    f"{order.source}: changed during the work; run the same command again when it is complete"
                )
            self.notes += copy_date(order.source, part) if order.options.keep_date else []
            if companions and order.copies_companions:
                companions.follow(part, WHOLE, order.options, self.scratch)
            notes = list(dict.fromkeys(self.notes))
            self.notes += place_result(
                part, target, self.record, overwrite=overwrite, notes=notes, complete=complete, companions=companions
            )

    def write_pages(self, pages: Iterable[ImageFile]) -> None:
        """Write each further page to a file of its own. It replaces that of an interrupted run."""
        for number, page in enumerate(pages, 2):
            target = name_page(self.order.target, number)
            self.write(target, page, self.order.overwrite or is_made_of(target, self.order.source))
            self.companions.add(target, f".page{number}{target.suffix}")
        first = name_page(self.order.target, 2).name
        self.notes.append(f"its further pages are in files of their own, from {first} on; a .tif holds all")

    def write_motion(self, video: bytes) -> None:
        """Write the video of a motion photo as it is."""
        (self.scratch / "motion").write_bytes(video)
        self.companions.add(self.scratch / "motion", ".motion.mp4", "its video")

    def write_animation(self) -> None:
        """Upscale all frames of an animation as a video."""
        order = self.order
        suffix = ".gif" if order.source.suffix.lower() == ".gif" else ".mkv"
        target = order.target.with_name(f"{order.target.stem}.animation{suffix}")
        options = VideoOptions(**{name: getattr(order.options, name) for name in ("size", "record", "rotate", "crop")})
        video = replace(order, target=target, options=options, copies_companions=False)
        require_verified(run_video(video, lambda _: self.model))
        self.companions.add(target, f".animation{suffix}")
        self.notes.append(f"this is the first frame of an animation, all of which is in {target.name}")
