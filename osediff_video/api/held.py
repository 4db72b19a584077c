"""Upscale an image that is in memory, and return the same kind of object."""

import io
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from av import VideoFrame
from numpy.typing import NDArray
from PIL import Image

from image_core.arrays.placement import Device, get_device, stack
from image_core.errors import MediaError
from image_core.images import factor_between
from image_core.options.upscale import AsPublished, UpscaleOptions
from image_core.reporting.remarks import add_prefix
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.chain import list_image_stages
from osediff_video.images.held import give_image, is_batch, take_image
from osediff_video.images.image_file import ImageFile
from osediff_video.job.log import log_plan
from osediff_video.options.video import VideoOptions
from osediff_video.planning.output_format import output_size
from osediff_video.planning.source import refuse_hdr
from osediff_video.sources.av_frames import AvFormat, Time
from osediff_video.sources.still_image import frame_image
from osediff_video.stage import Stage
from osediff_video.types import Frame

if TYPE_CHECKING:
    from torch import Tensor

Held = TypeVar("Held", NDArray[Any], "Tensor", Image.Image, VideoFrame)

Encoded = bytes | bytearray | memoryview

NAME = "source"
"""What messages call the image."""


@dataclass(frozen=True)
class HeldImageJob:
    """Hold the arguments of `upscale_image`. load_model: as in `run_image`. count_image: is told when one begins."""

    load_model: Callable[[Size, Size], Upscaler]
    settings: UpscaleOptions
    options: VideoOptions
    as_published: AsPublished | None
    stages: Sequence[Stage]
    report: Callable[[str], None]
    count_image: Callable[[int, int], None]

    def upscale(self, source: Any) -> Any:
        """Return the result as the kind of object that the source is. Raises OseDiffError or TypeError."""
        if isinstance(source, Encoded):
            return self.upscale_encoded(bytes(source))
        if isinstance(source, VideoFrame):
            return self.upscale_av_frame(source)
        if hasattr(source, "read"):
            if not isinstance(data := source.read(), bytes):
                raise TypeError(f'{NAME}: expected a binary file; open it with "rb"')
            return io.BytesIO(self.upscale_encoded(data))
        if not is_batch(source):
            return self.upscale_images([source])[0]
        if not len(source):
            raise MediaError(f"{NAME}: the batch holds no image")
        return stack(self.upscale_images(source))

    def upscale_images(self, images: Sequence[Any]) -> list[Any]:
        """Return the results of arrays, tensors or PIL images of one size."""
        model = None
        results = []
        for number, image in enumerate(images):
            self.count_image(number, len(images))
            file = frame_image(take_image(image, NAME), self.options, NAME)
            if self.options.strict:
                from osediff_video.images.restore import check_nothing_is_lost

                check_nothing_is_lost(file, Path("result.png"), self.as_published is not None)
            model = model or self.prepare_model(file)
            results.append(give_image(self.restore(model, file, find_gpu(image)), image))
        return results

    def upscale_av_frame(self, source: VideoFrame) -> VideoFrame:
        form = AvFormat(source)
        refuse_hdr(NAME, form.color, self.settings, None)
        frame = form.take(source)
        file = frame_image(ImageFile(frame.image, frame.alpha), self.options, NAME)
        result = self.restore(self.prepare_model(file), file)
        return form.give(Frame(result.image, alpha=result.alpha), Time.from_frame(source))

    def upscale_encoded(self, data: bytes) -> bytes:
        # not at the top: videos do not need these
        from osediff_video.images.encoded import choose_suffix, encode_result, read_encoded
        from osediff_video.images.restore import check_nothing_is_lost, check_size_fits

        file = frame_image(read_encoded(data, NAME), self.options, NAME)
        target = Path("result").with_suffix(choose_suffix(data))
        if self.options.strict:
            check_nothing_is_lost(file, target, self.as_published is not None)
        check_size_fits(target, self.choose_size(file))
        result, lost = self.restore(self.prepare_model(file), file, record=self.options.record).fitted(target.suffix)
        self.report_notes(lost)
        return encode_result(result, target.suffix)

    def choose_size(self, file: ImageFile) -> Size:
        return output_size(file.image.shape[0], file.image.shape[1], self.settings.scale, self.options.size)

    def prepare_model(self, file: ImageFile) -> Upscaler:
        source_size = file.image.shape[0], file.image.shape[1]
        size = self.choose_size(file)
        model = self.load_model(source_size, size).for_factor(factor_between(source_size, size))
        log_plan(NAME, source_size, "memory", size, model.name)
        return model

    def restore(self, model: Upscaler, file: ImageFile, device: Device = None, record: bool = False) -> ImageFile:
        from osediff_video.images.restore import restore_file

        stages = [*list_image_stages(model), *self.stages]
        size = self.choose_size(file)
        result, notes = restore_file(model, file, NAME, size, self.as_published, record, stages, device)
        self.report_notes([*file.notes, *notes])
        return result

    def report_notes(self, notes: Sequence[str]) -> None:
        for note in notes:
            self.report(add_prefix("note: ", note))


def find_gpu(image: object) -> Device:
    """Return the device of a tensor on CUDA; None for all else, which is finished on the host."""
    return get_device(image) if getattr(image, "is_cuda", False) else None
