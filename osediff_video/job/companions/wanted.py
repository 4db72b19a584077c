"""Say which companions a result should have, with their names and contents."""

from collections.abc import Callable, Sequence
from functools import cache, partial
from itertools import chain, count
from pathlib import Path
from typing import NamedTuple

from image_core.errors import OseDiffError, OutputError, ReadError
from image_core.storage.files import sha256
from osediff_video.files.target import check_name, fold_name
from osediff_video.job.companions.adapting import Adaptation, adapt, describe_limit, name_adapted
from osediff_video.job.companions.finding import get_stem
from osediff_video.job.companions.owners import Owners, hash_file
from osediff_video.job.result_record import Origin


class Companion(NamedTuple):
    """Hold a file that a result should have.

    name: the usual one. make: returns a file with its content. label: what it is, for notes.
    original: the source's companion that it is made of; None for what a job takes out of the source itself.
    present: where that lies now, if it need not be made.
    """

    name: str
    digest: str
    make: Callable[[], Path | None]
    origin: Origin
    label: str = ""
    original: Path | None = None
    present: Path | None = None


class Wanted(NamedTuple):
    """Hold the companions by their place. readable: the originals that are at hand, by their `Origin.path`."""

    files: dict[Path, Companion]
    readable: dict[str, Path]
    notes: list[str]


def list_wanted(
    owners: Owners, extracted: Sequence[Companion], adaptation: Adaptation | None, known: dict[Origin, str]
) -> Wanted:
    """Return the companions that a result should have, in a first run and in a repeat.

    extracted: what the result's format cannot hold. adaptation: None leaves out the source's companions.
    known: the hashes of what was made of unchanged originals, which then need not be read.
    Raises ReadError, and OutputError for a loss with `strict`.
    """
    wanted = Wanted({}, {}, [])
    companions = []
    for original, name in owners.of_source.items() if adaptation else ():
        assert adaptation is not None
        try:
            origin = describe_origin(original, adaptation.source)
            check_name(Path(name))
            make = cache(partial(adapt, original, adaptation))
            if digest := known.get(origin) or ((path := make()) and sha256(path)):
                name = name_adapted(name, adaptation.shape.cut)
                companions.append(Companion(name, digest, make, origin, original.name, original))
            wanted.readable[origin.path] = original
            wanted.notes.extend(describe_limit(original, adaptation))
        except ReadError:
            raise
        except (PermissionError, FileNotFoundError, ValueError, OseDiffError) as error:
            note = f"{original.name} is left out ({getattr(error, 'strerror', None) or error})"
            if adaptation.is_strict:
                raise OutputError(f"{owners.target}: with --strict nothing may be lost, but {note}") from error
            wanted.notes.append(note)
    wanted.files.update(assign_places([*companions, *extracted], owners))
    return wanted


def describe_origin(original: Path, source: Path) -> Origin:
    status = original.stat()
    stamp = f"{status.st_size} {status.st_mtime_ns} {status.st_ctime_ns}"
    return Origin(original.relative_to(source.parent).as_posix(), stamp)


def assign_places(companions: Sequence[Companion], owners: Owners) -> dict[Path, Companion]:
    """Give each companion the first free name. Players expect the language last, so a number comes before it."""
    target = owners.target
    stem = get_stem(target)

    def is_taken(name: str, companion: Companion) -> bool:
        place = target.with_name(name)
        return owners.is_another_files(place) and hash_file(place) != companion.digest

    taken = {name_pair(one.name) for one in companions if is_taken(one.name, one)}
    places: dict[str, tuple[Path, Companion]] = {}
    for companion in companions:
        ending = companion.name.removeprefix(stem)
        first = target.name + ending if name_pair(companion.name) in taken else companion.name
        names = chain([first], (f"{stem}.{number}{ending}" for number in count(2)))
        name = next(one for one in names if fold_name(one) not in places and not is_taken(one, companion))
        places[fold_name(name)] = target.with_name(name), companion
    return dict(places.values())


def name_pair(name: str) -> str:
    """Return the same for the two files of VobSub, whose names must stay alike."""
    return name.lower().removesuffix(".sub").removesuffix(".idx")
