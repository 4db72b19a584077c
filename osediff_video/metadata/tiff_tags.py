"""Separate what a TIFF file says about its picture from how it stores the pixels."""

from osediff_video.metadata.tiff_block import IFD, IFD8, LONG, MAKER_NOTE, POINTERS, Field, Name, TiffBlock

XMP, IPTC, PHOTOSHOP, ICC, LAYERS = 700, 33723, 34377, 34675, 37724
STRUCTURE = {
    *range(254, 260), *range(262, 267), 273, *range(277, 282), 284, *range(288, 294), 301, 317, *range(320, 329), 330,
    *range(332, 348), *range(512, 522), 530, 532, XMP, IPTC, PHOTOSHOP, ICC, LAYERS,
}  # fmt: skip
"""Tags that say how the pixels of one file are stored, or that are carried in another way."""

MOVABLE_NOTES = b"Nikon\0\2", b"FUJIFILM", b"OLYMPUS\0", b"OM SYSTEM\0", b"PENTAX \0", b"Apple iOS\0"
"""How the maker notes begin whose offsets count from the note itself."""

MOST_PADDING = 1 << 20
"""Other maker notes must keep their offset, which takes that many bytes."""


def list_descriptive_fields(block: TiffBlock) -> list[Field]:
    return [field for field in block.list_fields("main") if field.tag not in STRUCTURE]


def extract_exif(file: TiffBlock) -> tuple[TiffBlock | None, list[str]]:
    """Return the tags of a TIFF file as an EXIF block, None if it has none, and the names of what is left out."""
    block = create_block(file.order)
    lost = ["Photoshop layers"] if file.find("main", LAYERS) else []
    note_offset = None
    if (note := file.find("exif", MAKER_NOTE)) and not file.data.startswith(MOVABLE_NOTES, note.start):
        if len(block.data) > note.start or note.start > MOST_PADDING:
            lost.append("the camera's maker notes")
            file.list_entries("exif").remove(note)
        else:
            block.data += bytes(note.start - len(block.data)) + file.data[note.start : note.end]
            note_offset = note.start

    def copy_fields(name: Name) -> list[Field]:
        children = {tag: child for child, (parent, tag) in POINTERS.items() if parent == name}
        fields = []
        for field in list_descriptive_fields(file) if name == "main" else file.list_fields(name):
            if field.tag in children:
                fields.append(block.pack(field.tag, LONG, block.append_directory(copy_fields(children[field.tag]))))
            elif (name, field.tag) == ("exif", MAKER_NOTE):
                fields.append(field._replace(offset=note_offset))
            elif field.kind not in (IFD, IFD8):
                fields.append(field)
        return fields

    fields = copy_fields("main")
    block.replace_main(fields)
    return block if fields else None, lost


def create_block(order: str) -> TiffBlock:
    """Return a block without tags in a byte order."""
    return TiffBlock(bytearray(b"II*\0\x08\0\0\0" if order == "<" else b"MM\0*\0\0\0\x08") + bytes(6))
