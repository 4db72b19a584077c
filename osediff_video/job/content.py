"""Recognise a source or a result by its content, and read no more of it than is necessary."""

import hashlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.storage.reading import open_input
from osediff_video.sources.identity import SAMPLE_BYTES, compute_signature, files_of, hash_files, stamp_of

SECOND_NS = 10**9
BLOCKS = 32
BLOCK_BYTES = 4096
FILLER = "-"
"""Stands for a block of few different bytes, such as a hole or padding, which any two files may share."""


@dataclass(frozen=True)
class Content:
    """Describe a file or an image sequence. A part that was not recorded is empty.

    size: of all files. modified_ns: the date of the newest; None counts as unchanged.
    sample: hash of one block in the middle. signature: of several, as `compute_signature` returns it.
    blocks: of evenly spaced blocks, each on its own. sha256: of all bytes. stamp: as `stamp_of` returns it.
    """

    size: int = 0
    modified_ns: int | None = 0
    sample: str = ""
    signature: str = ""
    blocks: str = ""
    sha256: str = ""
    stamp: str = ""

    def matches(self, paths: Sequence[Path], exact: bool = False) -> bool:
        """Return whether the files have this content. Raises MediaError or OSError.

        They are hashed in full if their date has changed. exact: also if anything else about them may have.
        """
        files = files_of(paths)
        if not files:  # a pipe
            return False
        can_hide_write = os.name == "nt" and self.signature  # Windows keeps no time of the last change
        if self.stamp and self.stamp == stamp_of(files) and not can_hide_write:
            return True
        now = sample_content(files)
        if (self.size and self.size != now.size) or (self.sample and self.sample != now.sample):
            return False
        assert now.modified_ns is not None
        whole_seconds_ns = now.modified_ns // SECOND_NS * SECOND_NS
        has_same_date = self.modified_ns in (None, now.modified_ns, whole_seconds_ns)
        if self.sha256 and (exact or not has_same_date):
            return self.sha256 == hash_files(paths)
        if exact and not has_same_date:
            return False
        is_vouched_by_date = has_same_date and self.sample and not self.stamp
        if self.signature and not is_vouched_by_date:
            return self.signature == compute_signature(paths)
        return bool(self.size)

    def with_date_of(self, paths: Sequence[Path]) -> Content:
        """Return it as matching files are now, so that they need not be hashed again. Raises OSError."""
        now = sample_content(files_of(paths))
        return replace(self, size=now.size, modified_ns=now.modified_ns, sample=now.sample)

    def measure_overlap(self, paths: Sequence[Path]) -> float:
        """Return the share of the recorded blocks that files have; 0 if they are smaller. Raises OSError."""
        files = files_of(paths)
        if sample_content(files).size < self.size:
            return 0.0
        pairs = zip(self.blocks.split(), hash_blocks(files, self.size), strict=False)
        are_equal = [recorded == now for recorded, now in pairs if recorded != FILLER]
        return sum(are_equal) / max(1, len(are_equal))


def sample_content(files: Sequence[Path]) -> Content:
    """Return the size, the date and the sample of files. Raises OSError."""
    if not files:
        return Content()
    statuses = [file.stat() for file in files]
    middle = len(files) // 2
    with open_input(files[middle]) as file:
        file.seek(statuses[middle].st_size // 2)
        sample = hashlib.sha256(file.read(SAMPLE_BYTES)).hexdigest()[:16]
    size = sum(status.st_size for status in statuses)
    modified_ns = max(status.st_mtime_ns for status in statuses)
    return Content(size, modified_ns, sample)


def hash_blocks(files: Sequence[Path], size: int) -> Iterator[str]:
    """Yield hashes of blocks in the first `size` bytes of a file, or at the start of frames. Raises OSError."""
    length = min(BLOCK_BYTES, size // BLOCKS)
    for number in range(BLOCKS if files else 0):
        with open_input(files[number * len(files) // BLOCKS]) as file:
            file.seek(number * size // BLOCKS if len(files) == 1 else 0)
            block = file.read(length)
        yield hashlib.sha256(block).hexdigest()[:8] if len(set(block)) > 8 else FILLER


def describe_source(paths: Sequence[Path], sha256: str) -> Content:
    """Return the content of sources whose hash is known. Raises MediaError or OSError."""
    files = files_of(paths)
    sampled = sample_content(files)
    blocks = " ".join(hash_blocks(files, sampled.size))
    return replace(sampled, signature=compute_signature(paths), blocks=blocks, sha256=sha256, stamp=stamp_of(files))


def describe_result(path: Path) -> Content:
    """Return the content of a result. It has no stamp, which its rename would change. Raises MediaError or OSError."""
    return replace(sample_content(files_of([path])), sha256=hash_files([path]))
