"""The committed libraries are what the C sources make. The release check runs this with the other platforms."""

import platform

import pytest

from image_core.kernel.build import SYSTEMS, build
from image_core.kernel.choice import BUILT


@pytest.mark.slow
@pytest.mark.parametrize("others", [False, True])
def test_the_libraries_are_what_the_sources_make(tmp_path, others):
    """Those of this system quickly, those of the others slowly."""
    pytest.importorskip("ziglang", reason="the extra kernel is not installed")
    here = f"{platform.system()}-{platform.machine()}".lower()
    made = build(tmp_path, tuple(system for system in SYSTEMS if (system != here) == others))
    known = [path for path in BUILT.iterdir() if (path.name.rpartition("-")[0] != here) == others]
    assert {path.name for path in made} == {path.name for path in known}
    assert [path.name for path in made if path.read_bytes() != (BUILT / path.name).read_bytes()] == []
