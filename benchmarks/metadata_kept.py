"""Count by format the tags that ExifTool reads from a source, but not from its result, and that no note reports.

    python -m benchmarks.metadata_kept FILE_OR_FOLDER... [--to .png] [--verbose]

It also prints the CPU time that metadata adds to reading and writing each photograph.
"""

import argparse
import json
import re
import subprocess
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from PIL import Image

from osediff_video import Encoding, OseDiffError, VideoOptions, upscale, upscale_image
from osediff_video.images.image_file import ImageFile, read_image, write_image

PHOTOS = {
    ".jpg": ".jpg", ".jpeg": ".jpg", ".png": ".png", ".tif": ".tif", ".tiff": ".tif", ".webp": ".webp",
    ".avif": ".avif", ".heic": ".jpg", ".hif": ".jpg", ".bmp": ".png", ".pgm": ".png", ".psd": ".png", ".jp2": ".png",
}  # fmt: skip
"""The result's format, as `restore` chooses it."""

VIDEOS = ".mp4 .mov .3gp .mkv .webm .avi .dv .mts .ts .ps .mpg .flv .wmv .gif .apng"

MUST_CHANGE = {
    "size": r".*:(\w*Image(Width|Height)|Region\w*Dimensions[WH]|VideoFrameSize[WH]|\w*Pixels)",
    "resolution": r".*:([XY]Resolution|ResolutionUnit|PixelsPerUnit[XY])",
    "orientation": r"(IFD.|ExifIFD|XMP-tiff):Orientation|.*:(Rotation|MatrixStructure)",
    "thumbnail": r".*:(Thumbnail(Image|Offset|Length|TIFF)|PhotoshopThumbnail|PhotoshopBGRThumbnail)|(IFD1|JFXX):.*",
    "regions": r"XMP-.*:(RegionArea[XYWH]|RegionRectangle)",
    "provenance": r"XMP-iptcExt:DigitalSourceType|.*:(Encoder|MuxingApp|WritingApp)",
}
STORAGE = (
    r"(System|ExifTool|Composite|Adobe|SPIFF|BMP|GIF|Jpeg2000|MPF0|MPImage1|Meta|MPEG|M2TS|AC3|Flash|ASF|Track\d+):.*"
    r"|(File|DV|H264|RIFF|QuickTime|Matroska|Info):(?!Comment|Title|Artist|Copyright|Make|Model|GPS|.*Date).*"
    r"|QuickTime:(Modify|Track|Media).*Date|JFIF:JFIFVersion|Photoshop:(NumChannels|BitDepth|ColorMode|Compression)"
    r"|PNG:(BitDepth|ColorType|Compression|Filter|Interlace|Palette|Transparency|SignificantBits|BackgroundColor"
    r"|ProfileName|AnimationFrames|AnimationPlays)"
    r"|IFD0:(SubfileType|BitsPerSample|Compression|Photometric\w+|Strip\w+|Tile\w+|RowsPerStrip|SamplesPerPixel"
    r"|Planar\w+|Predictor|FillOrder|SampleFormat|ExtraSamples|ColorMap|S?M..SampleValue|JPEGTables|YCbCrSubSampling"
    r"|ReferenceBlackWhite)"
    r"|.*:(\w+Start|\w+Offset|PixelUnits|Unknown_skip|Chapter\w+)"
)
"""How pixels and samples are stored, which is no metadata.

ExifTool counts offsets from the start of the file, and chapters end with the part that is converted.
"""

REPORTED = {
    r"ICC.*": "profile|sRGB",
    r"(MPImage\d+:.*|.*:Preview\w+)": "preview image|first of|gain map",
    r"IFD[1-9]:.*": "preview images|further pages",
    r"XMP.*": "XMP",
    r"IPTC.*": "IPTC",
    r"IPTC\d:.*": "appended",
    r"JPEG-HDR:.*": "APP11",
    r"Photoshop:.*": "Photoshop",
    r"PNG.*": r"text \(|PNG metadata|gamma|cICP",
    r"File:Comment": "comment",
    r"(JUMBF|CBOR|JSON):.*": "Content Credentials|APP11",
    r"(H264|GPS):.*": "camcorder's log",
    r"(Keys|ItemList|UserData|QuickTime|H264|DV):.*": "some metadata|own data",
    r"MakerNotes:.*": "maker notes",
    r"(?!IFD0|ExifIFD|GPS|Interop|MakerNotes|XMP|IPTC|Keys|ItemList|UserData|QuickTime|H264|DV).*": "own data|appended",
    r".*": r"\(EXIF\)|EXIF block is",
}
"""The words by which a note reports the loss of tags."""

Tags = set[tuple[str, str]]
"""Pairs of "group:name" and value."""


def read_tags(paths: Iterable[Path]) -> dict[Path, Tags]:
    """Return every tag of each file, binary and unknown ones too."""
    command = ["exiftool", "-json", "-G0:1:4", "-n", "-b", "-a", "-u", "-api", "LargeFileSupport", *map(str, paths)]
    files = json.loads(subprocess.run(command, capture_output=True, check=False).stdout, parse_float=str)
    return {
        Path(tags.pop("SourceFile")): {
            (name_tag(name), json.dumps(value, ensure_ascii=False)) for name, value in tags.items()
        }
        for tags in files
    }


def name_tag(name: str) -> str:
    """Return "group:name", with one group for the maker notes in EXIF."""
    *groups, name = (part for part in name.split(":") if not re.fullmatch(r"(Copy\d+)?", part))
    is_in_exif = groups[0] == "MakerNotes" and groups[-1] not in ("CIFF", "Samsung", "Meta", "Qualcomm")
    return f"{'MakerNotes' if is_in_exif else groups[-1]}:{name}"


def find_silent_changes(source: Tags, result: Tags, notes: Iterable[str]) -> list[str]:
    """Return the tags of a source that are neither equal in the result, nor bound to change, nor reported."""
    said = "\n".join(notes)
    excused = [STORAGE, *MUST_CHANGE.values(), *(tags for tags, words in REPORTED.items() if re.search(words, said))]
    kept = {normalize_tag(name, value) for name, value in result}
    changed = (name for name, value in source if normalize_tag(name, value) not in kept)
    return sorted(name for name in changed if not any(re.fullmatch(pattern, name) for pattern in excused))


def normalize_tag(name: str, value: str) -> tuple[str, str]:
    """Return what has to be equal. Formats have their own groups, and their own names for dates and comments."""
    group, _, name = name.partition(":")
    if group in ("DV", "H264", "RIFF", "Info", "Matroska", "QuickTime", "Keys") and "Date" in name:
        return "Date", re.sub(r"( DST|Z)?\"$", "", value)
    if name == "Comment":  # the result's ends with what was done
        return name, re.sub(r"(\\n)?(Upscaled|Restored) [^\"]*", "", value)
    return name, value


def convert(source: Path, target: Path) -> list[str]:
    """Upscale a photograph, or the start of a video at its size; return the notes. Raises OseDiffError."""
    notes: list[str] = []
    if source.suffix.lower() in PHOTOS:
        upscale_image(source, target, model="none", scale=2, report=notes.append)
        return notes
    upscale(
        source,
        target,
        model="none",
        scale=1,
        video=VideoOptions(end_s=0.02, deinterlace="off", allow_damaged=True),
        encoding=Encoding(preset="ultrafast"),
        planned=lambda plan: notes.extend([*plan.notes, *(str(one) for one in plan.streams if one.lossy)]),
    )
    return notes


def compare_files(sources: Iterable[Path], folder: Path, suffix: str | None = None) -> dict[Path, list[str] | None]:
    """Return the silent changes of each source; None for one that is refused."""
    changes: dict[Path, list[str] | None] = {}
    made = {}
    for number, source in enumerate(sources):
        target = folder / f"{number}{suffix or PHOTOS.get(source.suffix.lower(), '.mp4')}"
        try:
            made[source] = target, convert(source, target)
        except OseDiffError:
            changes[source] = None
    tags = read_tags([*made, *(target for target, _ in made.values())])
    for source, (target, notes) in made.items():
        changes[source] = find_silent_changes(tags[source], tags[target], notes)
    return changes


def measure_added_ms(source: Path, folder: Path) -> float:
    """Return the CPU time that a photograph's metadata adds to reading it and to writing a result of 3 megapixels."""
    suffix = PHOTOS[source.suffix.lower()]
    file = read_image(source)
    large = file.image.repeat(-(-1500 // file.image.shape[0]), 0).repeat(-(-2000 // file.image.shape[1]), 1)

    def write_with_metadata() -> None:
        result = replace(file, alpha=None).with_image(large)  # the thumbnail is drawn from all of it
        write_image(folder / f"with{suffix}", replace(result, image=file.image).fitted(suffix)[0], overwrite=True)
        read_image(source)

    def write_without() -> None:
        write_image(folder / f"without{suffix}", ImageFile(file.image).fitted(suffix)[0], overwrite=True)
        with Image.open(source) as opened:
            opened.load()

    times = defaultdict(list)
    for work in (write_with_metadata, write_without) * 3:
        started = time.process_time()
        work()
        times[work].append(time.process_time() - started)
    return 1000 * (min(times[write_with_metadata]) - min(times[write_without]))


def is_rgb_jpeg(path: Path) -> bool:
    if path.suffix.lower() != ".jpg":
        return False
    with Image.open(path) as opened:
        return opened.format in ("JPEG", "MPO") and opened.mode == "RGB"


def list_sources(paths: Iterable[Path]) -> list[Path]:
    files = (file for path in paths for file in (sorted(path.iterdir()) if path.is_dir() else [path]))
    return [file for file in files if file.suffix.lower() in (*PHOTOS, *VIDEOS.split())]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("paths", nargs="+", type=Path)
    parser.add_argument("--to", help="the suffix of the results")
    parser.add_argument("--verbose", action="store_true", help="name the tags")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        changes = compare_files(list_sources(arguments.paths), Path(folder), arguments.to)
        jpegs = [path for path, tags in changes.items() if tags is not None and is_rgb_jpeg(path)]
        added_ms = sorted(measure_added_ms(path, Path(folder)) for path in jpegs)
    counts: dict[str, Counter[str]] = defaultdict(Counter)
    for path, tags in changes.items():
        counts[path.suffix.lower()].update(files=1, refused=tags is None, changed=bool(tags), tags=len(tags or ()))
        if arguments.verbose and tags != []:
            print(f"{path.name}: {'refused' if tags is None else ' '.join(tags)}")
    print("| format | files | refused | silently changed | their tags |\n|---|---:|---:|---:|---:|")
    for suffix, count in sorted(counts.items()):
        print(f"| {suffix} | {count['files']} | {+count['refused']} | {+count['changed']} | {count['tags']} |")
    if added_ms:
        print(f"added to a JPEG: median {added_ms[len(added_ms) // 2]:.1f} ms, at most {added_ms[-1]:.1f} ms")


if __name__ == "__main__":
    main()
