"""Write an image as a result: recorded, and without loss of an edited one."""

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from image_core.errors import OutputError
from osediff_video.files.placing import put_in_place
from osediff_video.images import image_file
from osediff_video.images.decode import first_line
from osediff_video.job.edits import keep_edits, recognise_image
from osediff_video.job.made_images import record_image


@contextmanager
def writing_beside(target: Path, image: image_file.ImageFile) -> Iterator[Path]:
    """Yield a hidden file with the image, which is removed unless it is put in place. Raises OutputError."""
    part = target.with_name(f".osediff-{secrets.token_hex(8)}{target.suffix}")
    try:
        try:
            image_file.write_image(part, image)
        except OutputError as error:  # it names the hidden file
            cause = first_line(error.__cause__ if isinstance(error.__cause__, Exception) else error)
            raise OutputError(f"{target}: cannot write this image: {cause}") from error
        yield part
    finally:
        part.unlink(missing_ok=True)


def place_image(target: Path, image: image_file.ImageFile, overwrite: bool, is_named: bool) -> list[str]:
    """Write a result, and return the notes of `keep_edits`. Raises OutputError."""
    with writing_beside(target, image) as part:
        notes = keep_edits(target, recognise_image, is_named) if overwrite else []
        record_image(target, part)
        put_in_place(part, target, overwrite)
    return notes
