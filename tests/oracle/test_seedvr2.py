"""Compare SeedVR2 with its makers' code on the same seeded weights."""

import gzip
import json
import sys
from functools import partial
from pathlib import Path

import numpy as np
import pytest
import torch

from image_core.device.memory import Workload
from image_core.device.offload import Room, WeightStore
from image_core.models.download.pull import pull
from image_core.models.importers.seedvr2 import SeedVR2, list_parts
from image_core.models.published import KNOWN
from image_core.networks.seedvr2.autoencoder import LATENT_SCALE, Autoencoder
from image_core.networks.seedvr2.transformer import Transformer, TransformerConfig
from image_core.networks.seedvr2.windows import list_cuts
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.clips import Clip
from image_core.upscalers.interface import Request
from tests.conftest import SHARED
from tests.support.published_files import draw_tensor, redirect_downloads
from tests.support.seedvr2_files import draw_normal, list_layout, list_shapes, serve_files, write_files, write_seedvr2

ORACLE = SHARED / "oracle" / "clip"
TOLERANCE = 2e-4
WHOLE = Workload(65, None)
PUBLISHED_WIDTHS = (128, 256, 512, 512)


def read_json(name):
    content = (ORACLE / name).read_bytes()
    return json.loads(gzip.decompress(content) if name.endswith(".gz") else content)


class Case:
    """Hold the makers' arrays of one case. Theirs begin with the channel, and ours with the frame."""

    def __init__(self, name):
        self.name = name
        self.facts = read_json("cases.json")[name]
        with np.load(ORACLE / ("full.npz" if name == "full" else "small.npz")) as file:
            self.arrays = {key.partition(".")[2]: file[key] for key in file if key.startswith(f"{name}.")}

    def get_shape(self, array):
        return self.facts["arrays"][array]["shape"]

    def draw(self, array):
        return draw_normal(f"{self.name}.{array}", self.get_shape(array)).transpose(0, 1)

    def subtract(self, array, values):
        assert list(values.shape) == self.get_shape(array)
        step = self.facts["arrays"][array]["step"]
        return np.abs(np.asarray(values, np.float64).ravel()[::step] - self.arrays[array].ravel())

    def compare(self, array, values):
        difference = self.subtract(array, values.numpy()).max()
        sys.stdout.write(f"SeedVR2 {self.name}.{array}: largest difference {difference:.1e}\n")
        assert difference < TOLERANCE

    def prepare_frames(self):
        """Resize as we do, then crop and repeat the last frame as the makers do."""
        images = self.arrays["input_u8"].reshape(self.get_shape("input_u8"))
        factor = (self.facts["area"] / (images.shape[1] * images.shape[2])) ** 0.5
        size = round(images.shape[1] * factor), round(images.shape[2] * factor)
        _, count, height, width = self.get_shape("x")
        top, left = round((size[0] - height) / 2), round((size[1] - width) / 2)
        frames = np.stack([Clip(images, size).upsample(min(number, len(images) - 1)) for number in range(count)])
        return torch.from_numpy(frames[:, top : top + height, left : left + width]).permute(0, 3, 1, 2)


def compare_pipeline(case, upscaler):
    frames = case.prepare_frames()
    case.compare("x", frames.transpose(0, 1))
    moments = torch.cat(list(upscaler.model.autoencoder.encoder.encode_slices(frames)))
    case.compare("moments", moments.transpose(0, 1))
    latent = upscaler.encode(frames, WHOLE)
    if case.facts["posterior"] == "sample":
        latent += LATENT_SCALE * (moments[:, 16:].clamp(-30, 20) / 2).exp() * case.draw("posterior_noise")
    noise = case.draw("noise")
    clean = upscaler.denoise(latent, noise)
    case.compare("v", (noise - clean).transpose(0, 1))
    raw = upscaler.decode(clean, WHOLE)
    case.compare("raw", raw.transpose(0, 1))
    results = raw[: case.get_shape("final_u8")[0]].permute(0, 2, 3, 1).numpy()
    request = Request(np.zeros((1, 1, 3), np.uint8))
    levels = case.subtract("final_u8", np.stack([upscaler.finish_frame(one, request) for one in results]))
    assert levels.max() <= 1 and levels.mean() < 0.01


def load(bundle):
    upscaler = load_upscaler(str(bundle.path), device="cpu")
    upscaler.default_color_fix = "none"  # as in the makers' data
    return upscaler


@pytest.fixture(scope="module")
def files(tmp_path_factory):
    return write_files(tmp_path_factory.mktemp("seedvr2"), read_json("small_keys.json.gz"))


@pytest.mark.ci_cases("f1 f5 f9 f14 t1 t2 t9 t33 faint")
@pytest.mark.integration
@pytest.mark.parametrize("names", ["f1 f5 f9 f14 t1 t2 t9 t33 faint", "wide"])
@torch.no_grad()
def test_small_model(files, hub, tmp_path, monkeypatch, names):
    serve_files(hub.root, files)
    redirect_downloads(monkeypatch, hub.root, hub.address, tmp_path / "downloads")
    upscaler = load(pull("seedvr2", tmp_path / "seedvr2"))
    upscaler.weights.arrange(Room(10**9, 0))
    model = upscaler.model
    for case in map(Case, names.split()):  # faint changes the weights, so it is last
        for start, factor in case.facts.get("multiply_tensors_starting_with", {}).items():
            for key, weight in (*model.transformer.named_parameters(), *model.autoencoder.named_parameters()):
                weight *= factor if key.startswith(start) else 1
        if case.facts["kind"] == "pipeline":
            compare_pipeline(case, upscaler)
        else:
            compare_transformer(case, model)


def compare_transformer(case, model):
    def compare_streams(number, _, inputs, text):
        for name, tokens in ((f"video{number}", inputs[0].flatten(0, 2)), (f"text{number}", text)):
            if name in case.arrays:
                case.compare(name, tokens)

    blocks = enumerate(model.transformer.blocks)
    hooks = [block.register_forward_hook(partial(compare_streams, number)) for number, block in blocks]
    case.compare("v", model.transformer(case.draw("input"), model.text).transpose(0, 1))
    if "e" in case.arrays:
        case.compare("e", model.transformer.emb_in().flatten())
    for hook in hooks:
        hook.remove()


class DrawnWeights:
    """Stand in for the file of a network."""

    path = "drawn"
    dtype = torch.float32

    def __init__(self, network):
        self.shapes = list_shapes(network)

    def __getitem__(self, key):
        return draw_tensor(key, self.shapes[key])


@pytest.mark.slow
@torch.no_grad()
def test_full_model(tmp_path):
    """The weights are drawn for one block at a time, which takes 3 GB instead of 15."""
    with torch.device("meta"):
        transformer = Transformer(TransformerConfig())
        autoencoder = Autoencoder(PUBLISHED_WIDTHS)
    parts = [part for network in (transformer, autoencoder) for part in list_parts(network, DrawnWeights(network))]
    upscaler = load(write_seedvr2(tmp_path / "seedvr2"))
    upscaler.model = SeedVR2(transformer, autoencoder, upscaler.model.text, parts)
    upscaler.weights = WeightStore(parts, "cpu")
    for part in parts[-2:]:  # the comparison calls the autoencoder directly
        upscaler.weights.settle(part, "cpu")
    compare_pipeline(Case("full"), upscaler)


def test_keys_and_shapes_are_the_published_ones():
    published = read_json("full_keys.json.gz")
    for network, shapes in list_layout(TransformerConfig(), PUBLISHED_WIDTHS).items():
        assert shapes == published[network]


def test_windows_are_cut_as_the_makers_cut_them():
    for row in read_json("windows.json"):
        assert list_cuts(row["tokens"], is_shifted=False) == row["even"]
        assert list_cuts(row["tokens"], is_shifted=True) == row["odd"]


def test_addresses_hashes_and_sizes_are_the_published_ones():
    published = read_json("published.json")
    known = KNOWN["seedvr2"]
    for name in known.files.values():
        download = known.find_download(name)
        assert Path(published[name]["url"]).parts[2:] == (
            *download.sources[0].split("/"),
            "resolve",
            download.revision,
            name,
        )
        assert published[name]["sha256"] == download.files[name]
    assert sum(published[name]["bytes"] for name in known.files.values()) / 1e9 == pytest.approx(
        known.gigabytes[0], abs=1e-3
    )
