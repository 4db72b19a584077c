"""Rotate and crop an image, with the metadata that refers to its pixels."""

from dataclasses import replace
from functools import partial

import numpy as np
from PIL import Image

from osediff_video.images.gain_map import change_gain_map, turn_gain_map
from osediff_video.images.image_file import ImageFile
from osediff_video.images.phone import DEPTH_MAP, Attached
from osediff_video.images.whole_picture import remove_whole_picture
from osediff_video.metadata.exif import pack_exif, parse_exif, reset_orientation
from osediff_video.metadata.pixel_size import remove_georeference
from osediff_video.metadata.xmp_geometry import remove_editor_crop, remove_panorama, remove_regions, turn_xmp
from osediff_video.types import UPRIGHT, Orientation, Window


def rotate_image(file: ImageFile, turn: Orientation) -> ImageFile:
    """Return the image turned. Face regions, the resolution and the gain map turn with it."""
    if turn == UPRIGHT:
        return file
    file = without_positions(file, turn.transpose)
    height, width = file.image.shape[:2]
    metadata = file.metadata
    xmp = metadata.xmp and turn_xmp(metadata.xmp, turn, (width, height))
    attached, xmp = turn_gain_map(metadata.attached, xmp, turn)
    dpi = metadata.dpi[::-1] if metadata.dpi and turn.transpose else metadata.dpi
    alpha = None if file.alpha is None else turn(file.alpha)
    header = metadata.header and metadata.header.reframe((height, width) if turn.transpose else (width, height))
    if header and turn.transpose:
        header = header.with_aspect(1 / header.aspect)
    metadata = replace(metadata, xmp=xmp, attached=attached, dpi=dpi, header=header)
    return replace(file, image=turn(file.image), alpha=alpha, metadata=metadata)


def crop_image(file: ImageFile, window: Window | None) -> ImageFile:
    """Return a part of the image, and of its gain map."""
    if window is None:
        return file
    file = without_positions(remove_whole_picture(file), is_transposed=False)
    xmp = file.metadata.xmp and remove_regions(file.metadata.xmp)
    notes = ("left out: its face regions, which refer to the whole image",) if xmp != file.metadata.xmp else ()
    xmp = xmp and remove_editor_crop(xmp)
    attached, xmp = change_gain_map(file.metadata.attached, xmp, partial(cut_same_part, window))
    alpha = None if file.alpha is None else window.margins(file.alpha)
    header = file.metadata.header and file.metadata.header.reframe(window.size)
    metadata = replace(file.metadata, xmp=xmp, attached=attached, header=header)
    return replace(file, image=window.margins(file.image), alpha=alpha, metadata=metadata, notes=file.notes + notes)


def cut_same_part(window: Window, picture: Image.Image) -> Image.Image:
    """Return the part of a picture of any size that covers the window."""
    margins = window.margins
    edges = margins.left, margins.top, window.width - margins.right, window.height - margins.bottom
    left, top, right, bottom = np.multiply(edges, picture.size * 2) / ((window.width, window.height) * 2)
    size = max(1, round(right - left)), max(1, round(bottom - top))
    return picture.resize(size, Image.Resampling.BICUBIC, (left, top, right, bottom))


def without_positions(file: ImageFile, is_transposed: bool) -> ImageFile:
    """Return the image without what would place its pixels wrongly once they move, and with notes on that."""
    metadata = file.metadata
    lost = []
    exif = file.exif
    if exif:
        block = parse_exif(exif)
        reset_orientation(block, True, is_transposed)
        lost += ["its place on a map"] if remove_georeference(block) else []
        exif = pack_exif(block)
    xmp = metadata.xmp and remove_panorama(metadata.xmp)
    lost += ["its place on a sphere"] if xmp != metadata.xmp else []
    attached = metadata.attached
    if DEPTH_MAP in attached.names:
        attached = Attached(attached.names, video=attached.video)
    notes = tuple(f"left out: {name}, which refers to the image as it was" for name in lost)
    return replace(file, exif=exif, metadata=replace(metadata, xmp=xmp, attached=attached), notes=file.notes + notes)
