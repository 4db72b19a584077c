"""Remember where the sources of an output folder are, so that the commands of its report run as they are.

That is stored with the user, since the output folder may be given away.
"""

import hashlib
import os
from contextlib import suppress
from pathlib import Path

from image_core.errors import MediaError
from osediff_video.job.result_store import locate_state
from osediff_video.workflow.restore.records import find_in_output
from osediff_video.workflow.restore.redo import ORIGINALS


def hash_path(path: Path) -> str:
    return hashlib.sha256(os.fsencode(path.resolve())).hexdigest()


def locate_roots(output: Path) -> Path:
    return locate_state() / "originals" / hash_path(output)


def remember_root(output: Path, root: Path) -> None:
    """Store a folder that `ORIGINALS` stands for in the report of an output folder."""
    path = locate_roots(output) / hash_path(root)
    with suppress(OSError):  # the user can still fill in the folder
        if not path.exists():
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            path.write_bytes(os.fsencode(root.absolute()))


def is_below_originals(source: Path) -> bool:
    return source.parts[:1] == (ORIGINALS,) and not source.exists()


def find_originals(source: Path, result: Path) -> Path:
    """Return the folder that `ORIGINALS` stands for in the path of a source. Raises MediaError."""
    name = source.relative_to(ORIGINALS)
    result = result.resolve()
    for output in result.parents:
        roots = [Path(os.fsdecode(path.read_bytes())) for path in locate_roots(output).glob("*")]
        roots = [root for root in roots if (root / name).is_file()]
        if record := find_in_output(output, result):
            roots = [root for root in roots if record.has_source([root / name])][:1]
        if len(roots) == 1:
            return roots[0]
    raise MediaError(f"{source}: the original is not where it was; write its folder in place of {ORIGINALS}")
