"""The catalogue of open models, and their downloads from a local server."""

import os
import re
import sys
import zipfile
from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from click.testing import CliRunner
from filelock import FileLock
from huggingface_hub import close_session

from cli.main import cli
from image_core.errors import CheckpointError, DownloadError, ModelNotFoundError
from image_core.models.catalogue import EMBEDDED
from image_core.models.download.community import install
from image_core.networks.community.catalogue import MAIN, entries, relative_speed
from osediff_video import UpscaleOptions, list_models, load_upscaler, model_names, pull_model
from tests.support.community_models import compact, write_catalogue, write_model
from tests.support.hub_server import serving
from tests.support.socks_proxy import socks_proxy
from tests.support.tiny_lite import sample_images

IMAGE = sample_images(1, 20, 24)[0]


def weak():
    network = compact()
    for parameter in network.parameters():
        parameter.mul_(0.5)
    return network


@pytest.fixture
def site(tmp_path, monkeypatch):
    """A catalogue of `tiny`, and of `twin` with two sets of weights, on a server; no model is installed."""
    (folder := tmp_path / "site" / "maker" / "models").mkdir(parents=True)
    main, other = write_model(folder / "main.pth", compact()), write_model(folder / "weak.pth", weak())
    with serving(tmp_path / "site") as server:
        server.plain, address = True, f"{server.address}/maker/models/resolve/main"
        models = {"tiny": {MAIN: main}, "twin": {MAIN: main, "weak-denoise": other}}
        monkeypatch.setattr(
            "image_core.networks.community.catalogue.FILE", write_catalogue(tmp_path / "c.toml", address, **models)
        )
        monkeypatch.setattr("image_core.models.download.hub.PAUSES_S", ())
        monkeypatch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", False)
        monkeypatch.setattr("image_core.models.download.community.downloads_folder", lambda: tmp_path / "downloads")
        monkeypatch.setattr("image_core.models.catalogue.models_folder", lambda: tmp_path / "models")
        yield SimpleNamespace(server=server, main=main, models=tmp_path / "models", downloads=tmp_path / "downloads")


def command(*words, code=0):
    result = CliRunner().invoke(cli, ["models", *map(str, words)])
    assert result.exit_code == code, result.output
    return result.output


def test_every_entry_is_complete():
    for name, entry in entries().items():
        assert re.fullmatch("[a-z0-9-]+", name) and MAIN in entry.files and relative_speed(name)
        assert ("non-commercial" in entry.terms) == ("-NC-" in entry.licence)
        owner = "/".join(entry.page.split("/")[3:4])
        for file in entry.files.values():
            assert re.fullmatch("[0-9a-f]{64}", file.sha256) and file.url.endswith(".zip") == bool(file.zip_bytes)
            assert file.url.startswith("https://") and file.url.split("/")[3] == owner
    assert not entries().keys() & {path.name for path in EMBEDDED.iterdir()}


@pytest.fixture
def _chain(site):
    with site.models.with_name("c.toml").open("a") as file:
        file.write('\n[chains.both]\nuse = "Both."\nweights = "twin"\nprefilter = "lite-x2"\ngrain = true\n')


@pytest.mark.integration
@pytest.mark.usefixtures("_chain")
def test_a_chain_shares_the_download_of_its_model(site, tmp_path):
    with pytest.raises(ModelNotFoundError, match="models pull both"):
        load_upscaler("both")
    assert "A maker" in command("show", "both") and "--model both" in command("pull", "both")
    assert list(site.models.iterdir()) == [pull_model("both")] == [site.models / "twin"]
    assert "both" in model_names() and next(one for one in list_models() if one.name == "both").installed
    assert all(word in command("show", "both") for word in ("A maker", "lite-x2", "deblur"))
    command("pull", "both", "-o", tmp_path / "own")
    by_name, by_folder = load_upscaler("both"), load_upscaler(str(tmp_path / "own"))
    by_option = load_upscaler("twin", UpscaleOptions(prefilter="lite-x2"))
    assert by_name.identity == by_folder.identity and by_name.grain and by_folder.grain and not by_option.grain
    assert np.array_equal(by_name([IMAGE]), by_option([IMAGE]))
    assert "twin" in command("remove", "both", "--yes", code=1)


@pytest.mark.usefixtures("_chain")
def test_in_a_chain_denoise_sets_the_restoration_alone():
    pull_model("both")
    chain = load_upscaler("both", UpscaleOptions(denoise=1))
    assert chain.first_stage.options.denoise == 1
    assert np.array_equal(chain.model([IMAGE]), load_upscaler("twin")([IMAGE]))


def test_nothing_is_downloaded_unasked(site):
    with pytest.raises(ModelNotFoundError, match=r"models pull tiny.*non-commercial"):
        load_upscaler("tiny")
    listed = " ".join(command("list").partition("models pull NAME")[2].split())
    assert "tiny: x4 0.1 MB 4.2 min CC-BY-NC-4.0 (non-commercial use only) What tiny is for." in listed
    assert "A maker" in command("show", "tiny") and not site.server.seen


def test_a_pulled_model_runs_by_name_until_it_is_removed(site):
    said = command("pull", "tiny")
    assert "warning: tiny failed the test" in said and "kept" in said  # its weights are random
    assert said.index("non-commercial") < said.index("downloading") < said.index("--model tiny")
    assert np.array_equal(load_upscaler("tiny")([IMAGE])[0], load_upscaler(str(site.main))([IMAGE])[0])
    assert [(one.installed, one.speed) for one in list_models() if one.name == "tiny"] == [(True, 2.5)]
    assert "match their hashes" in command("verify", "tiny") and not list(site.downloads.glob("*/*"))
    assert "ready" in command("pull", "tiny") and len(site.server.seen) == 1
    assert "holds the model tiny" in command("pull", "twin", "-o", site.models / "tiny", code=1)
    (site.models / "tiny" / "model.safetensors").write_bytes(b"cut off")
    assert "no intact model" in command("pull", "tiny", code=1)
    command("remove", "tiny", "--yes")
    assert "tiny" not in model_names()


@pytest.mark.usefixtures("site")
def test_denoise_interpolates_the_two_sets_of_weights(tmp_path):
    pull_model("twin")
    upscaler, results = load_upscaler("twin"), {}
    for denoise, share in ((0, 0), (0.3, 0.3), (1, 1), ("auto", 0.5)):
        mixed = compact()
        for parameter, other in zip(mixed.parameters(), weak().parameters(), strict=True):
            parameter.copy_(share * parameter + (1 - share) * other)
        expected = load_upscaler(str(write_model(tmp_path / f"{share}.pth", mixed)))([IMAGE])[0].astype(int)
        options = UpscaleOptions(denoise=denoise)
        for model in (load_upscaler("twin", options), upscaler.with_options(options)):
            assert np.abs(model([IMAGE])[0] - expected).max() <= 1
        results[denoise] = expected
    assert np.abs(results[0.3] - results["auto"]).max() > 2
    pull_model("tiny")
    with pytest.raises(CheckpointError, match="--denoise"):
        load_upscaler("tiny", UpscaleOptions(denoise=0.5))


@pytest.mark.parametrize("with_length", [True, False])
@pytest.mark.parametrize("ranges", [True, False])
def test_a_download_that_breaks_off_resumes(site, ranges, with_length):
    site.server.ranges, site.server.cut_after["main.pth"], steps = ranges, 9000, []
    site.server.named = {} if with_length else {"main.pth": None}
    with pytest.raises(DownloadError, match=r"lost.*resume"):
        pull_model("tiny")
    assert "tiny" not in model_names()
    pull_model("tiny", lambda *step: steps.append(step))
    assert site.server.seen[-1][2] == "bytes=9000-" and steps[-1] == (site.main.stat().st_size,) * 2


def test_a_lost_connection_is_resumed_unasked(site, monkeypatch):
    monkeypatch.setattr("image_core.models.download.hub.PAUSES_S", (0, 0))
    site.server.cut_after["main.pth"] = 9000
    assert pull_model("tiny").is_dir() and len(site.server.seen) == 2


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (lambda size: bytes(size), "wrong hash"),
        (lambda size: bytes(size + 1), "more than the expected"),
        (lambda _: b"\n<!DOCTYPE html><p>Please log in", "web page"),
        (404, "404"),
    ],
)
def test_a_wrong_answer_installs_nothing_and_spoils_no_later_try(site, fault, reason):
    if isinstance(fault, int):
        site.server.busy["main.pth"] = [fault]
    else:
        site.server.other["main.pth"] = fault(site.main.stat().st_size)
    error = command("pull", "tiny", code=1).partition("Error: ")[2]
    assert reason in error and error.count("\n") == 1 and not list(site.models.glob("*"))
    site.server.other.clear()
    assert pull_model("tiny").is_dir() and not site.server.seen[-1][2]


def test_only_the_member_with_the_right_hash_leaves_a_zip(site, tmp_path):
    archive, entry, content = site.main.with_name("all.zip"), entries()["tiny"], site.main.read_bytes()

    def pulled(**members):
        with zipfile.ZipFile(archive, "w") as writer:
            for name, member in members.items():
                writer.writestr(f"../../{name}.pth", member)
        file = entry.files[MAIN]
        zipped = replace(file, url=file.url.replace("main.pth", "all.zip"), zip_bytes=archive.stat().st_size)
        return install(replace(entry, files={MAIN: zipped}), site.models / "tiny")

    with pytest.raises(DownloadError, match="wrong hash"):
        pulled(odd=content[::-1])
    assert pulled(odd=content[::-1], right=content).config.scale == 4
    assert not [*tmp_path.parent.glob("*.pth"), *tmp_path.rglob("odd.pth"), *tmp_path.rglob("right.pth")]


def test_a_file_that_was_fetched_by_hand_serves_offline(site):
    assert str(site.downloads / "tiny") in command("pull", "tiny", "--offline", code=1)
    (site.downloads / "tiny" / "main.pth").write_bytes(site.main.read_bytes())
    assert "ready" in command("pull", "tiny", "--offline") and not site.server.seen


def test_offline_names_all_missing_files_at_once(site):
    assert {"main.pth", "weak.pth"} <= set(re.findall(r"\w+\.pth", command("pull", "twin", "--offline", code=1)))
    (site.downloads / "twin" / "main.pth").write_bytes(site.main.read_bytes())
    assert re.findall(r"\w+\.pth", command("pull", "twin", "--offline", code=1)) == ["weak.pth"]


@pytest.mark.parametrize(("status", "requests"), [(502, 3), (503, 3), (429, 3), (403, 1)])
def test_a_busy_server_is_asked_again(site, monkeypatch, status, requests):
    monkeypatch.setattr("image_core.models.download.hub.PAUSES_S", (0, 0))
    site.server.busy["main.pth"] = [status, status]
    command("pull", "tiny", code=int(requests == 1))
    assert len(site.server.seen) == requests


@pytest.fixture
def proxy(monkeypatch):
    """Set proxy variables alone, for a new HTTP client."""
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    close_session()
    yield monkeypatch.setenv
    close_session()


def test_a_download_goes_through_a_socks_proxy(site, proxy):
    with socks_proxy(site.server.address) as server:
        proxy("all_proxy", f"socks5://127.0.0.1:{server.server_address[1]}")
        assert pull_model("tiny").is_dir() and server.connections == 1


@pytest.mark.parametrize("name", ["tiny", "sd21"])
@pytest.mark.parametrize("value", ["socks://me:secret@", "socks4://", "htp://"])
def test_a_proxy_that_is_not_understood_is_named(site, proxy, monkeypatch, name, value):
    monkeypatch.setattr("image_core.models.download.pull.check_room", lambda *_: None)
    proxy("all_proxy", site.server.address.replace("http://", value))
    said = command("pull", name, code=1)
    assert "all_proxy" in said.lower() and "socks5://" in said and "secret" not in said and not site.server.seen


def test_a_socks_proxy_without_its_library_is_named(site, proxy, monkeypatch):
    monkeypatch.setitem(sys.modules, "socksio", None)
    proxy("all_proxy", site.server.address.replace("http", "socks5"))
    assert '"socksio"' in command("pull", "tiny", code=1)


def test_a_second_download_of_the_same_model_is_refused(site):
    site.downloads.mkdir()
    with FileLock(site.downloads / ".tiny.lock"), pytest.raises(DownloadError, match="already"):
        pull_model("tiny")


class RunsCode:
    def __reduce__(self):
        return print, ("ran",)


def test_code_is_not_run_even_with_the_right_hash(site, tmp_path, monkeypatch, capsys):
    torch.save({"params": RunsCode()}, site.main)
    address = entries()["tiny"].page
    catalogue = write_catalogue(tmp_path / "other.toml", address, tiny={MAIN: site.main})
    monkeypatch.setattr("image_core.networks.community.catalogue.FILE", catalogue)
    with pytest.raises(CheckpointError, match="file of weights"):
        pull_model("tiny")
    assert "ran" not in capsys.readouterr().out and not list(site.models.glob("*"))
