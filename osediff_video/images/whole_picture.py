"""Remove from a cropped image's metadata all that may still show the whole picture. Text and the gain map stay."""

from dataclasses import replace

from osediff_video.images.image_file import ImageFile
from osediff_video.images.metadata import COMMENT, TEXTS, Metadata, name_segment
from osediff_video.images.multi_picture import appended_images
from osediff_video.images.phone import (
    GAIN_MAP,
    GAIN_MAP_SIGNS,
    JPEG_START,
    NOTHING,
    Attached,
    claim_only_gain_map,
    without_claims,
)
from osediff_video.images.png import Chunk
from osediff_video.images.png_metadata import RAW_PROFILE
from osediff_video.metadata import photoshop
from osediff_video.metadata.exif import THUMBNAIL_START, pack_exif, parse_exif
from osediff_video.metadata.xmp_pictures import remove_pictures


def remove_whole_picture(file: ImageFile) -> ImageFile:
    """Return the image without such parts, and with a note."""
    metadata = file.metadata
    names = []
    for remove in (remove_attached, remove_segments, remove_chunks, remove_resources, remove_xmp_pictures):
        metadata, removed = remove(metadata)
        names += removed
    exif = file.exif
    if exif:
        exif, removed = remove_previews(exif)
        names += removed
    listed = "; ".join(dict.fromkeys(names))
    notes = (f"left out, since it may show what the crop removes: {listed}",) if names else ()
    return replace(file, exif=exif, metadata=metadata, notes=file.notes + notes)


def remove_attached(metadata: Metadata) -> tuple[Metadata, list[str]]:
    attached = metadata.attached
    if not attached.names:
        return metadata, []
    names = [name for name in attached.names if name != GAIN_MAP]
    if GAIN_MAP not in attached.names:
        return replace(metadata, attached=NOTHING, xmp=without_claims(metadata.xmp)), names
    images = [attached.data[start:end] for start, end in appended_images(attached.data)]
    gain_map = next(filter(GAIN_MAP_SIGNS.search, images), images[0] if images else b"")
    if not names and attached.data.replace(gain_map, b"").strip(b"\0\xff"):
        names.append("further data behind the image")
    kept = Attached((GAIN_MAP,), gain_map, attached.segment)
    return replace(metadata, attached=kept, xmp=metadata.xmp and claim_only_gain_map(metadata.xmp)), names


def remove_segments(metadata: Metadata) -> tuple[Metadata, list[str]]:
    comments = tuple(segment for segment in metadata.segments if segment[0] == COMMENT)
    names = [name_segment(*segment) for segment in metadata.segments if segment not in comments]
    return replace(metadata, segments=comments), names


def remove_chunks(metadata: Metadata) -> tuple[Metadata, list[str]]:
    texts = tuple(filter(is_text, metadata.texts))
    return replace(metadata, texts=texts), [] if texts == metadata.texts else ["an editor's own PNG chunks"]


def is_text(chunk: Chunk) -> bool:
    kind, body = chunk
    return kind == b"tIME" or (kind in TEXTS and not body.startswith(RAW_PROFILE))


def remove_resources(metadata: Metadata) -> tuple[Metadata, list[str]]:
    kept = tuple(resource for resource in metadata.resources if resource.number in photoshop.DESCRIPTIVE)
    return replace(metadata, resources=kept), [] if kept == metadata.resources else ["Photoshop's paths and settings"]


def remove_xmp_pictures(metadata: Metadata) -> tuple[Metadata, list[str]]:
    xmp = metadata.xmp and remove_pictures(metadata.xmp)
    return replace(metadata, xmp=xmp), [] if xmp == metadata.xmp else ["binary data in its XMP, such as a thumbnail"]


def remove_previews(exif: bytes) -> tuple[bytes, list[str]]:
    """Return an EXIF block without the tags that hold a JPEG. Its thumbnail is erased, to be drawn anew."""
    block = parse_exif(exif)
    if not block.find("thumbnail", THUMBNAIL_START):
        block.drop_thumbnail()
    names = []
    for name in list(block.directories):
        entries = block.list_entries(name)
        plain = [entry for entry in entries if not JPEG_START.search(block.data, entry.start, entry.end)]
        if plain != entries:
            block.keep_entries(name, plain)
            names = ["a camera's notes with a preview image (EXIF)"]
    block.erase_unused()
    return pack_exif(block), names
