"""Read the control groups of Linux, of either version, with which a container limits this process."""

from collections.abc import Iterator
from functools import cache
from pathlib import Path


def list_groups(controller: str, root: Path) -> Iterator[Path]:
    """Yield the folder of each group around this process. root: of the file system."""
    for line in read_lines(root / "proc/self/cgroup"):
        number, kinds, path = [*line.split(":", 2), "", ""][:3]
        if controller in kinds.split(",") or (number == "0" and not kinds):
            base = root / "sys/fs/cgroup" / (controller if kinds else "")
            folder = base / path.strip("/")
            # in a container the path may be that outside of it; then its own group is the root
            groups = (folder, *folder.parents) if folder.is_dir() else (base,)
            yield from (group for group in groups if group.is_relative_to(base))


@cache
def read_cpu_quota(root: Path = Path("/")) -> int | None:
    """Return the cores whose time this process may use, rounded up; None without a quota."""
    quotas = []
    for group in list_groups("cpu", root):
        names = "cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"
        words = " ".join(line for name in names for line in read_lines(group / name)).split()
        if len(words) == 2 and all(word.isdecimal() and int(word) for word in words):
            quotas.append(-(-int(words[0]) // int(words[1])))
    return min(quotas, default=None)


def read_lines(path: Path) -> list[str]:
    try:
        return path.read_text(encoding="utf-8").splitlines()
    except OSError, ValueError:
        return []
