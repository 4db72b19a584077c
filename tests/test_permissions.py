"""A result has the permissions of any new file in its folder, on POSIX and on mocked Windows."""

import hashlib
import os
import shutil
import stat
import struct
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from PIL import Image

from image_core.models.catalogue import find_model, install_bundle
from image_core.models.download import faces
from image_core.models.download.pull import pull
from image_core.models.importers.osediff import add_tagger, import_official
from image_core.models.mixing import mix_models
from image_core.storage import permissions
from osediff_video import restore, upscale, upscale_image
from osediff_video.job.ownership import claim_folder
from tests.support import seedvr2_files
from tests.support.media_files import sample_image, write_video
from tests.support.pairs import write_pairs
from tests.support.published_files import redirect_downloads
from tests.support.train_recipes import tiny_sd21, write_images
from train.demo.base import write_base
from train.export import export_run
from train.finetune import finetune
from train.finetune.settings import LEAST_CROP_PX
from train.loop import run

pytestmark = [pytest.mark.integration, pytest.mark.skipif(sys.platform != "linux", reason="reads Linux's ACLs")]

OTHER_ID = 4321
READ_BY_OTHER_USER = struct.pack("<I" + "HHi" * 5, 2, 1, 7, -1, 2, 5, OTHER_ID, 4, 5, -1, 16, 7, -1, 32, 0, -1)
"""An ACL as Linux stores it: tag, permissions and id of the owner, a user, the group, the mask and others."""


def write_clip(folder):
    return write_video(folder / "clip.mp4", [0, 512, 1024])


def write_photo(folder):
    Image.fromarray(sample_image(0)).save(folder / "photo.png")
    return folder / "photo.png"


def make_video(work, out, _):
    upscale(write_clip(work), out / "clip.mp4", model="none", scale=1)


def make_frames(work, out, _):
    upscale(write_clip(work), out / "frames" / "%04d.png", model="none", scale=1)


def make_image(work, out, _):
    upscale_image(write_photo(work), out / "photo.png", model="none")


def make_report(work, out, _):
    assert restore([write_clip(work), write_photo(work)], out / "restored", model="none").page.is_file()


def mix_bundles(_work, out, _):
    mix_models(find_model("lite"), find_model("lite"), 0.5, out / "mixed")


def import_with_tagger(_, out, get):
    bundle = import_official(get("tiny_base"), get("tiny_weights"), out / "imported", merge=False)
    add_tagger(bundle, get("tiny_ram") / "ram_swin_large_14m.pth", get("tiny_ram") / "DAPE.pth")


def pull_linked_bundle(work, out, get):
    hub = get("hub")
    seedvr2_files.serve_files(hub.root, seedvr2_files.write_files(work))
    redirect_downloads(get("monkeypatch"), hub.root, hub.address, work / "downloads")
    pull("seedvr2", out / "pulled")


def pull_faces(_, out, get):
    hub, patch = get("hub"), get("monkeypatch")
    (hub.root / "files").mkdir()
    (hub.root / "files" / "detector").write_bytes(b"weights")
    patch.setattr(faces, "HASHES", {"detector": hashlib.sha256(b"weights").hexdigest()})
    patch.setattr(faces, "URLS", {"detector": f"{hub.address}/files/detector"})
    patch.setattr(faces, "get_folder", lambda: out / "models" / "faces")
    faces.pull_files()


def export_sd21(work, out, get):
    recipe = tiny_sd21(get("tiny_base"), write_images(work / "images"), work, "loop.steps=1")
    run(recipe, work / "run", lambda _: None)
    for name in ("exported", "exported.pkl"):
        export_run(work / "run", recipe, out / name)


def fine_tune(work, out, get):
    get("monkeypatch").setattr("train.finetune.settings.IMAGE_CROP_PX", LEAST_CROP_PX)
    high, low = write_pairs(work, count=2)
    install_bundle(finetune(high, out / "tuned", low=low, model="lite-x2-small", minutes=0.001).bundle, out / "copy")


def write_demo_base(_work, out, _):
    write_base(out / "base")


WRITERS = [
    make_video, make_frames, make_image, make_report, mix_bundles, import_with_tagger, pull_linked_bundle, pull_faces,
    export_sd21, fine_tune, write_demo_base,
]  # fmt: skip


@pytest.fixture
def out(tmp_path):
    (tmp_path / "out").mkdir()
    return tmp_path / "out"


@pytest.fixture
def resets(monkeypatch):
    """Pretend Windows, and return the paths whose ACL is reset."""
    paths = []
    monkeypatch.setattr(permissions, "IS_WINDOWS", True)
    monkeypatch.setattr(permissions, "subprocess", SimpleNamespace(run=lambda command, **_: paths.append(command[1])))
    return paths


@pytest.fixture
def closed(monkeypatch):
    """Return the paths with an owner-only ACL on Windows: a folder of mode 0700 gives it, and a move keeps it."""
    paths, make_folder = set(), os.mkdir

    def is_closed(path):
        return not paths.isdisjoint([path, *path.parents])

    def mkdir(path, mode=0o777, **named):
        make_folder(path, mode, **named)
        if mode == 0o700:
            paths.add(Path(path))

    def follow(move):
        def call(source, target, **named):
            move(source, target, **named)
            source, target = Path(source), Path(target)
            paths.update([target / path.relative_to(source) for path in paths if path.is_relative_to(source)])
            if is_closed(source):
                paths.add(target)

        return call

    monkeypatch.setattr(os, "mkdir", mkdir)
    for name in ("rename", "replace", "link"):
        monkeypatch.setattr(os, name, follow(getattr(os, name)))
    return paths


@pytest.mark.usefixtures("resets", "tiny_weights", "tiny_ram")
@pytest.mark.parametrize("write", WRITERS)
def test_on_windows_no_result_passes_through_a_private_folder(write, tmp_path, out, closed, request):
    write(tmp_path, out, request.getfixturevalue)
    results = set(out.rglob("*"))
    assert results and not results & closed


def test_on_windows_the_private_job_folder_of_an_earlier_release_is_opened(out, resets):
    (out / "clip.mp4.osediff").mkdir(0o700)
    claim_folder(out / "clip.mp4.osediff")
    assert resets == [out / "clip.mp4.osediff"]


@pytest.mark.slow
def test_on_windows_a_linked_download_loses_the_acl_of_the_cache(tmp_path, out, resets, request):
    pull_linked_bundle(tmp_path, out, request.getfixturevalue)
    assert [path.parent for path in resets] == [out]


def read_permissions(path):
    acls = {name: os.getxattr(path, name) for name in os.listxattr(path) if "posix_acl" in name}
    return stat.filemode(path.stat().st_mode), path.stat().st_gid, acls


@pytest.mark.ci_cases("make_frames", "make_image", "mix_bundles", "pull_faces", "write_demo_base")
@pytest.mark.parametrize("write", WRITERS)
def test_results_inherit_the_group_and_the_acl_of_their_folder(write, tmp_path, out, request):
    try:
        shutil.chown(out, group=OTHER_ID if os.geteuid() == 0 else max(os.getgroups(), default=os.getegid()))
        out.chmod(0o2770)
        os.setxattr(out, "system.posix_acl_default", READ_BY_OTHER_USER)
    except OSError:
        pytest.skip("the file system has no ACLs")
    (out / "folder").mkdir()
    (out / "file").touch()
    write(tmp_path, out, request.getfixturevalue)
    results = [path for path in out.rglob("*") if path.suffix != ".lock"]
    assert len(results) > 2
    for path in results:
        assert read_permissions(path) == read_permissions(out / ("folder" if path.is_dir() else "file")), path


def test_unfinished_work_is_private_in_a_sticky_folder(out):
    out.chmod(0o1777)
    claim_folder(out / "clip.mp4.osediff")
    assert stat.S_IMODE((out / "clip.mp4.osediff").stat().st_mode) == 0o700
