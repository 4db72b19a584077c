"""Identify training data by its content, so that it may move, but not change under a run."""

import hashlib
from collections.abc import Sequence
from pathlib import Path

from image_core.storage.reading import open_input
from train.data.files import find_low_files, find_sources
from train.settings.data import DataConfig

BLOCKS = 16
BLOCK_BYTES = 16_384
"""A larger file is known by its size, and by so many evenly spread blocks."""

MOST_FILES_READ = 2000
"""Of a larger set, evenly spread files are read, and the others are known by their sizes."""


def identify_data(data: DataConfig) -> str:
    """Return a digest of all files that a recipe names, held-out ones too. Raises RecipeError if there are none."""
    training, held_out = find_sources(data)
    files = [*training.images, *held_out.images, *training.videos, *held_out.videos]
    return identify_files([*files, *find_low_files(data)])


def identify_files(files: Sequence[Path]) -> str:
    """Return a digest of the content and the order of files, whatever they are called."""
    digest = hashlib.sha256()
    stride = -(-len(files) // MOST_FILES_READ)
    for number, path in enumerate(files):
        size = path.stat().st_size if path.is_file() else 0
        digest.update(size.to_bytes(8))
        if size and number % stride == 0:
            digest.update(read_blocks(path, size))
    return digest.hexdigest()[:16]


def read_blocks(path: Path, size: int) -> bytes:
    try:
        file = open_input(path)
    except PermissionError:  # the reader names it when it is drawn
        return b""
    with file:
        if size <= BLOCKS * BLOCK_BYTES:
            return file.read()
        blocks = []
        for number in range(BLOCKS):
            file.seek((size - BLOCK_BYTES) * number // (BLOCKS - 1))
            blocks.append(file.read(BLOCK_BYTES))
    return b"".join(blocks)
