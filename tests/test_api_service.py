"""A service holds one model: settings and callbacks for each call, copies for workers, and a log."""

import copy
import http.client
import io
import logging
import pickle
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from fractions import Fraction
from http.server import ThreadingHTTPServer
from pathlib import Path

import numpy as np
import pytest
import torch
from PIL import Image
from torch.utils.data import DataLoader

from image_core.kernel.generator import ArrayUNet
from osediff_video import (
    OSEDiffPipeline,
    UpscaleOptions,
    VideoOptions,
    load_upscaler,
    upscale,
    upscale_frames,
    upscale_image,
)
from tests.support.community_models import compact
from tests.support.media_files import sample_image, write_video
from tests.support.recorded_calls import invoke

IMAGE = sample_image(0, 32, 48)
MODELS = {
    "auto": lambda: load_upscaler(options=UpscaleOptions(2, strength=0.5)),
    "changed": lambda: load_upscaler("lite").with_changes(UpscaleOptions(3, denoise=0.4)),
    "none": lambda: load_upscaler("none", UpscaleOptions(2)),
    "module": lambda: load_upscaler(compact(2), report=lambda _: None),
    "pipeline": lambda: load_upscaler(OSEDiffPipeline.from_pretrained("lite")),
}


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    logging.disable(logging.NOTSET)  # a command in an earlier test may have hidden warnings


@pytest.mark.parametrize("name", ["lite-x2", "lite", "auto"])
def test_the_options_of_a_call_are_laid_over_those_of_the_model(name):
    model = load_upscaler(name, UpscaleOptions(2, strength=0.5))
    before = upscale_image(IMAGE, model=model)
    for given, whole in [
        (UpscaleOptions(denoise=0.6), UpscaleOptions(2, strength=0.5, denoise=0.6)),
        (UpscaleOptions(4, strength=1), UpscaleOptions(4, strength=1)),
    ]:
        expected = upscale_image(IMAGE, model=name, options=whole)
        assert np.array_equal(upscale_image(IMAGE, model=model, options=given), expected)
    assert np.array_equal(upscale_image(IMAGE, model=model), before)
    with pytest.raises(ValueError, match=r"prefilter.*load_upscaler"):
        upscale_image(IMAGE, model=model, options=UpscaleOptions(prefilter="lite-x2"))


@pytest.mark.parametrize("passed", [copy.copy, lambda options: pickle.loads(pickle.dumps(options))])
def test_a_call_sets_options_back_to_their_default_and_leaves_the_scale(passed):
    model = load_upscaler("lite-x2", UpscaleOptions(2, saturation=0, denoise=1))
    options = passed(UpscaleOptions(saturation=1.0, denoise="auto"))
    assert np.array_equal(upscale_image(IMAGE, model=model, options=options), upscale_image(IMAGE, model="lite-x2"))
    assert model.with_changes(passed(replace(UpscaleOptions(), deblur=0.5))).options == replace(
        model.options, deblur=0.5
    )


def test_a_model_saved_into_new_folders_is_copied_from_another_directory(monkeypatch):
    OSEDiffPipeline.from_pretrained("lite").save_pretrained("checkpoints/step-1")
    model = load_upscaler("checkpoints/step-1", device=torch.device("cpu"))
    monkeypatch.chdir("checkpoints")
    assert np.array_equal(copy.deepcopy(model)(IMAGE), model(IMAGE))


@pytest.mark.slow
@pytest.mark.integration
def test_a_preset_applies_to_images_and_frames():
    Path("own.toml").write_text('model = "fast"\n[image]\ndenoise = 0.5\n[video]\ntemporal = "off"\ncrop = "auto"')
    asked = {"model": "fast", "options": UpscaleOptions(2, denoise=0.5)}
    frames = [IMAGE, sample_image(1, 32, 48)]
    expected = list(upscale_frames(frames, video=VideoOptions(temporal="off"), **asked))
    for model in ("auto", load_upscaler("fast")):
        assert np.array_equal(upscale_image(IMAGE, model=model, preset="own.toml"), upscale_image(IMAGE, **asked))
        assert np.array_equal(list(upscale_frames(frames, model=model, preset="own.toml")), expected)
    assert next(upscale_frames(frames, preset="vhs", scale=2)).shape == (64, 96, 3)


@pytest.mark.parametrize("name", ["lite-x2", "lite", "auto"])
def test_the_progress_of_an_image_rises_to_one(name):
    shares = []
    transparent = np.dstack([IMAGE, 255 * (IMAGE[..., 0] > 128).astype(np.uint8)])
    upscale_image(np.stack([transparent] * 2), model=name, progress=shares.append)
    assert shares == sorted(shares) and (shares[0], shares[-1]) == (0, 1) and len(set(shares)) >= 4


@pytest.mark.integration
@pytest.mark.parametrize("name", ["lite-x2", "lite"])
def test_progress_cancels_an_image_and_leaves_no_file_and_a_usable_model(name):
    model = load_upscaler(name)
    Image.fromarray(IMAGE).save("in.png")
    error = TimeoutError("enough")

    def cancel(share):
        if share:
            raise error

    for source in (IMAGE, "in.png"):
        with pytest.raises(TimeoutError) as caught:
            upscale_image(source, model=model, progress=cancel)
        assert caught.value is error
    assert [path.name for path in Path().iterdir()] == ["in.png"]
    assert upscale_image("in.png", model=model).is_file()


def test_progress_cancels_lite_within_its_unet(monkeypatch):
    entered, original = [], ArrayUNet.from_level

    def from_level(self, level, features):
        entered.append(level)
        return original(self, level, features)

    def cancel(_):
        if entered:
            raise TimeoutError

    monkeypatch.setattr(ArrayUNet, "from_level", from_level)
    with pytest.raises(TimeoutError):
        upscale_image(IMAGE, model="lite", engine="kernel", progress=cancel)
    assert entered == [0]


@pytest.mark.parametrize("name", MODELS)
def test_a_model_can_be_pickled_and_copied(name):
    model = MODELS[name]()
    expected = model(IMAGE)
    for other in (pickle.loads(pickle.dumps(model)), copy.deepcopy(model), copy.copy(model)):
        assert np.array_equal(other(IMAGE), expected)


@pytest.mark.slow
@pytest.mark.integration
def test_spawned_workers_get_the_model():
    model = load_upscaler("lite-x2", report=lambda _: None)
    tensors = [torch.from_numpy(IMAGE).permute(2, 0, 1)] * 2
    (batch,) = DataLoader(tensors, batch_size=2, collate_fn=model, num_workers=1, multiprocessing_context="spawn")
    assert torch.equal(batch[1], model(tensors[0]))


@pytest.mark.slow
@pytest.mark.integration
def test_a_job_logs_its_plan_and_its_notes_and_its_result_names_model_and_size(caplog):
    source = write_video(Path("in.mkv"), [0, 512], sound_from=Fraction(0), size=(16, 24))
    with caplog.at_level(logging.INFO, "osediff_video"):
        result = upscale(source, "out.gif", scale=2)
    assert (result.model, result.height, result.width) == ("lite-x2", 32, 48)
    assert sum("24x16 to 48x32 with lite-x2" in message for message in caplog.messages) == 1
    assert result.notes and all(caplog.text.count(note) == 1 for note in result.notes)
    again = upscale(source, "out.gif", scale=2)
    assert again.already_finished and (again.model, again.height, again.width) == ("lite-x2", 32, 48)


@pytest.mark.integration
def test_without_a_handler_nothing_is_printed_twice(monkeypatch):
    monkeypatch.setattr(logging.root, "handlers", [])
    source = write_video(Path("in.mkv"), [0, 512], sound_from=Fraction(0), size=(16, 24))
    output = invoke("--debug", "upscale", source, "-o", "out.gif", "--model", "none", "--verbose", code=0)
    assert output.count("(audio, aac) is in out.eng.mka") == 1


def test_the_messages_of_a_call_reach_its_own_report():
    own = []
    shared = []
    model = load_upscaler("lite", UpscaleOptions(2), report=shared.append)
    shared.clear()
    noisy = (sample_image(0, 128, 128) + np.random.default_rng(0).normal(0, 20, (128, 128, 3))).clip(0, 255)
    upscale_image(noisy.astype(np.uint8), model=model, report=own.append)
    assert own and not shared


@pytest.mark.slow
@pytest.mark.integration
def test_the_example_serves_several_threads_at_once():
    from examples.server import MODEL, Handler

    def post(scale, body):
        connection = http.client.HTTPConnection(*server.server_address, timeout=120)
        connection.request("POST", f"/?scale={scale}&strength={1 / scale}", body)
        with connection.getresponse() as response:
            return response.status, response.read()

    files = [io.BytesIO() for _ in range(8)]
    for number, file in enumerate(files):
        Image.fromarray(sample_image(number, 32, 48)).save(file, "PNG")
    requests = [(2 + number % 3, file.getvalue()) for number, file in enumerate(files)]
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server, ThreadPoolExecutor(4) as clients:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}).start()
        try:
            answers = list(clients.map(lambda request: post(*request), requests))
            refusal = post(2, b"text")
        finally:
            server.shutdown()
    for (scale, body), answer in zip(requests, answers, strict=True):
        assert answer == (200, upscale_image(body, model=MODEL, options=UpscaleOptions(scale, strength=1 / scale)))
    assert refusal[0] == 400 and b"not a readable image" in refusal[1]
