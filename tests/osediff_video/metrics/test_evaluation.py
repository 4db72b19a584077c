"""Folder pairs, tables, and what is said where a metric has no weights."""

import csv
import json
import os
import types

import cv2
import numpy as np
import pytest
import torch
import torchvision
from click.testing import CliRunner
from torchvision.models.optical_flow import raft_small

from cli.main import cli
from image_core.errors import CheckpointError, ImageError
from image_core.models.download import alexnet
from image_core.models.download_sources import Link
from image_core.prompts.written import Line
from image_core.storage.files import sha256
from osediff_video.images.image_file import ImageFile, write_image
from osediff_video.metrics.names import ALL_METRICS, OF_LPIPS
from osediff_video.metrics.networks import parameters_as_mat
from osediff_video.metrics.table import PAPER, Table, find_scorers, score_folders
from tests.support.media_files import sample_image, write_video

KNOWN = ("niqe", "dists", "fid", "musiq", "maniqa-pipal", "clipiqa")


class Brightness:
    """What pyiqa makes of a name: 100 x the mean, or of two images 100 x the difference of means."""

    def __init__(self, mode):
        self.metric_mode = mode

    def __call__(self, a, b=None, **_):
        if isinstance(a, str):
            return 7.5
        return 100 * (a.mean() - (0 if b is None else b.mean()))


@pytest.fixture
def pyiqa(monkeypatch):
    """The package where only three metrics have weights."""

    def create_metric(name, device, **settings):  # noqa: ARG001
        print("Loading pretrained model")  # noqa: T201 - as pyiqa does
        if name == "clipiqa":
            raise ModuleNotFoundError("No module named 'pkg_resources'", name="pkg_resources")
        if name in ("musiq", "maniqa-pipal"):
            raise OSError("Name or service not known\nand more")
        return Brightness("FR" if name == "dists" else "NR")

    fake = types.SimpleNamespace(list_models=lambda: list(KNOWN), create_metric=create_metric)
    monkeypatch.setitem(__import__("sys").modules, "pyiqa", fake)


@pytest.fixture
def folders(tmp_path):
    for name in ("ours", "theirs"):
        (tmp_path / name).mkdir()
    for n in range(3):
        write_image(tmp_path / "ours" / f"{n}.png", ImageFile(sample_image(n)))
        write_image(tmp_path / "theirs" / f"{n}.tif", ImageFile(sample_image(n + 1)))
    write_image(tmp_path / "ours" / "lonely.png", ImageFile(sample_image(0)))
    return tmp_path / "ours", tmp_path / "theirs"


def run(*words, code=0):
    outcome = CliRunner().invoke(cli, ["eval", *map(str, words)])
    assert outcome.exit_code == code, outcome.output
    return outcome


def test_the_mean_is_that_of_the_pairs_and_who_has_no_partner_is_said(folders):
    table = score_folders(*folders, {"first": lambda a, _: float(a[0, 0, 0])})
    assert list(table.images) == ["0.png", "1.png", "2.png"] and table.unpaired == [str(folders[0] / "lonely.png")]
    for name, value in table.means.items():
        assert value == pytest.approx(np.mean([row[name] for row in table.images.values()]))
    assert table.means["first"] == np.mean([sample_image(n)[0, 0, 0] for n in range(3)])
    (folders[0] / "empty").mkdir()
    with pytest.raises(ImageError, match="in common"):
        score_folders(folders[0] / "empty", folders[1], {})


def test_the_papers_table_says_what_is_missing_and_keeps_its_order(folders, pyiqa, tmp_path, monkeypatch):  # noqa: ARG001
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "nothing"))
    outcome = run(*folders, "--paper", "--json", "--csv", tmp_path / "table.csv")
    result = json.loads(outcome.stdout)  # nothing that pyiqa prints gets in
    assert list(result["mean"]) == [name for name in PAPER if name in ("psnr_y", "ssim_y", "dists", "fid", "niqe")]
    assert result["mean"]["fid"] == 7.5 and result["mean"]["niqe"] > 0
    apart = 100 * (sample_image(0).mean() - sample_image(1).mean()) / 255
    assert result["images"]["0.png"]["dists"] == pytest.approx(apart, abs=1e-3)
    assert result["missing"].keys() == {"lpips", "musiq", "maniqa-pipal", "clipiqa"}
    assert "Name or service not known);" in result["missing"]["musiq"] and "setuptools" in result["missing"]["clipiqa"]
    with (tmp_path / "table.csv").open() as file:
        rows = list(csv.DictReader(file))
    assert [row["image"] for row in rows] == ["0.png", "1.png", "2.png", "mean"]
    assert float(rows[1]["psnr_y"]) == result["images"]["1.png"]["psnr_y"] and rows[1]["fid"] == ""
    assert float(rows[3]["fid"]) == 7.5
    assert "1 images have no partner" in outcome.stderr


def test_what_is_asked_for_by_name_must_be_there(folders, pyiqa, tmp_path):  # noqa: ARG001
    assert "has no weights here" in run(*folders, "--also", "musiq", code=1).output
    assert "two folders" in run(folders[0] / "0.png", folders[0] / "0.png", "--also", "fid", code=1).output
    (tmp_path / "table.csv").touch()
    assert "--overwrite" in run(*folders, "--csv", tmp_path / "table.csv", code=1).output
    assert "no such folder" in run(*folders, "--csv", tmp_path / "no" / "table.csv", code=1).output


def score(*words):
    return json.loads(run(*words, "--json").stdout)["mean"]


@pytest.mark.usefixtures("pyiqa")
def test_also_adds_one_column_and_overwrite_replaces_the_table(folders, tmp_path):
    table = tmp_path / "table.csv"
    usual = score(*folders, "--csv", table)
    more = score(*folders, "--csv", table, "--overwrite", "--also", "dists")
    *_, mean = csv.DictReader(table.read_text().splitlines())
    assert float(mean["dists"]) == more.pop("dists")
    assert more == usual


@pytest.mark.usefixtures("pyiqa")
def test_niqe_is_scored_with_the_given_parameters(folders, tmp_path):
    path = tmp_path / "niqe.npz"
    np.savez(path, mu_pris_param=np.zeros((1, 36)), cov_pris_param=np.eye(36))
    assert score(*folders, "--niqe", path)["niqe"] > 0
    np.savez(path, other=np.eye(36))
    assert path.name in run(*folders, "--niqe", path, code=1).output


def test_text_scores_the_share_of_characters_that_are_read(folders, monkeypatch):
    reader = types.SimpleNamespace(lines=lambda _: [Line("EXIT", (0, 0, 8, 8))], recognised=lambda *_: "EX1T")
    monkeypatch.setattr("osediff_video.metrics.text.load_reader", lambda: reader)
    assert "text" not in score(*folders)
    assert score(*folders, "--text")["text"] == 0.75


@pytest.mark.slow
def test_flow_changes_the_temporal_scores_only(tmp_path):
    torch.manual_seed(0)
    torch.save(raft_small().state_dict(), tmp_path / "raft.pth")
    video = write_video(tmp_path / "in.mp4", [0, 512])
    with_dis = score(video, video)
    with_raft = score(video, video, "--flow", tmp_path / "raft.pth")
    assert with_raft["ssim_y"] == with_dis["ssim_y"]
    assert with_raft["e_warp"] != with_dis["e_warp"]


def test_parameters_of_niqe_come_as_mat_or_npz(tmp_path):
    from scipy.io import loadmat

    mean, covariance = np.arange(36.0)[None], np.eye(36)
    np.savez(tmp_path / "niqe.npz", mu_pris_param=mean, cov_pris_param=covariance)
    with parameters_as_mat(tmp_path / "niqe.npz") as file:
        values = loadmat(file)
    assert np.array_equal(values["mu_prisparam"], mean) and np.array_equal(values["cov_prisparam"], covariance)
    np.savez(tmp_path / "other.npz", a=mean)
    for name in ("other.npz", "none.npz", "none.mat"):
        with pytest.raises(CheckpointError, match=name), parameters_as_mat(tmp_path / name):
            pass


def test_lpips_without_weights_is_missing_and_not_an_error(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path))
    scorers, missing = find_scorers(())
    assert scorers == {} and missing.keys() == {"lpips"}
    with pytest.raises(CheckpointError):
        find_scorers((), lpips=tmp_path / "none.pth")


def test_names_stay_text_in_the_table():
    names = {"=1+1.png": "'=1+1.png", "@a.png": "'@a.png", "-1.png": "'-1.png", "é,1.png": "é,1.png"}
    if os.name == "posix":
        names[os.fsdecode(b"caf\xe9.png")] = "caf\\xe9.png"
    text = Table({name: {"psnr": -1.0} for name in names}, {"psnr": -1.0}).as_csv().encode().decode()
    assert list(csv.reader(text.splitlines()))[1:-1] == [[cell, "-1.0"] for cell in names.values()]


@pytest.fixture
def no_weights(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "torch"))
    monkeypatch.setattr("platformdirs.user_cache_path", lambda *_, **__: tmp_path / "cache")


def write_pan(folder, name, numbers, noise=0):
    folder.mkdir()
    scene = cv2.GaussianBlur(sample_image(0, 48, 96), (0, 0), 2)
    for step, number in enumerate(numbers):
        frame = scene[:, step : step + 64] + np.random.default_rng(step).normal(0, noise, (48, 64, 1))
        write_image(folder / (name % number), ImageFile(frame.clip(0, 255).astype(np.uint8)))
    return folder


def read_means(*words):
    return json.loads(run(*words, "--json").stdout)["mean"]


@pytest.mark.usefixtures("no_weights")
def test_two_sequences_get_the_scores_of_their_videos(tmp_path):
    theirs = write_pan(tmp_path / "theirs", "shot.%d.png", range(8, 12))
    ours = write_pan(tmp_path / "ours", "shot.%d.tif", range(8, 12), noise=3)
    renumbered = write_pan(tmp_path / "renumbered", "frame_%08d.png", range(1, 5), noise=3)
    expected = read_means(ours / "shot.%d.tif", theirs / "shot.%d.png")  # patterns are read as videos
    assert {"psnr_y", "e_warp", "tof", "flicker"} <= expected.keys()
    assert read_means(ours, theirs) == pytest.approx(expected)
    assert read_means(renumbered, theirs, "--metrics", "e_warp") == pytest.approx({"e_warp": expected["e_warp"]})
    (theirs / "shot.8.png").unlink()  # the others still meet their own references
    assert read_means(theirs, ours, "--metrics", "tof")["tof"] == pytest.approx(expected["tof"], rel=0.5)


@pytest.mark.usefixtures("no_weights")
@pytest.mark.parametrize("name", ALL_METRICS)
def test_a_score_that_is_named_is_given_or_is_an_error(name, tmp_path):
    pan = write_pan(tmp_path / "pan", "%d.png", range(2), noise=1)
    (tmp_path / "tiny").mkdir()
    write_image(tmp_path / "tiny" / "0.png", ImageFile(np.zeros((8, 8, 3), np.uint8)))
    for source in (pan, pan / "0.png", pan / "%d.png", tmp_path / "tiny"):
        outcome = CliRunner().invoke(cli, ["eval", str(source), str(source), "--metrics", name])
        if outcome.exit_code:
            assert name in outcome.stderr or "models pull lpips" in outcome.stderr
            assert source != pan or name in OF_LPIPS
        else:
            assert outcome.stdout.split()[0] == name


@pytest.mark.usefixtures("no_weights")
def test_the_command_that_eval_names_fetches_what_lpips_needs(folders, hub, monkeypatch):
    assert "`osediff-video models pull lpips`" in run(*folders, "--metrics", "lpips", code=1).stderr
    served = hub.root / alexnet.FILE
    torch.save(torchvision.models.alexnet().features.state_dict(prefix="features."), served)
    monkeypatch.setitem(alexnet.DOWNLOAD.files, alexnet.FILE, sha256(served))
    monkeypatch.setitem(alexnet.DOWNLOAD.links, alexnet.FILE, Link(f"{hub.address}/{alexnet.FILE}"))
    assert CliRunner().invoke(cli, ["models", "pull", "lpips"]).exit_code == 0
    assert read_means(*folders, "--metrics", "lpips")["lpips"] > 0
    assert CliRunner().invoke(cli, ["models", "remove", "lpips", "--yes"]).exit_code == 0
    assert alexnet.find_alexnet() is None
