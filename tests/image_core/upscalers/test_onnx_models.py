"""ONNX files as models: any precision and size, on the kernel or through onnxruntime, or refused with the reason."""

import random
import subprocess
import sys
from dataclasses import replace

import numpy as np
import pytest
import torch

from image_core.errors import CheckpointError, ModelNotFoundError, OutOfMemoryError
from image_core.images import resize_bicubic
from image_core.kernel.choice import find_kernel
from image_core.networks.community.onnx_network import OnnxNetwork
from image_core.networks.community.providers import TENSORRT, provider_options
from image_core.upscalers.choice import choose_model
from osediff_video import UpscaleOptions, load_upscaler, upscale
from tests.support.community_models import compact, write_model, write_onnx
from tests.support.media_files import write_video
from tests.support.tiny_lite import sample_images

pytestmark = pytest.mark.integration

onnx, runtime = pytest.importorskip("onnx"), pytest.importorskip("onnxruntime")
IMAGE = resize_bicubic(sample_images(1, 6, 8)[0], 45, 71)


def run(path, engine="onnxruntime"):
    """Return the raw output, in which a padded border reaches no further than the network."""
    model = load_upscaler(str(path), device="cpu", engine=engine)
    return model.with_options(replace(model.options, keep_grid=True))([IMAGE])[0].astype(int)


@pytest.mark.parametrize("half", [False, True])
@pytest.mark.parametrize("size", [("h", "w"), (45, 71), (64, 96), (32, 40), (32, "w")])
@pytest.mark.parametrize("scale", [1, 3])
def test_the_image_is_that_of_the_weights(tmp_path, scale, size, half):
    expected = run(write_model(tmp_path / "model.pth", compact(scale)), "torch")
    path = write_onnx(tmp_path / "model.onnx", compact(scale), size, half)
    found, inner = run(path), slice(-4 * scale)  # a padded border sees other neighbours
    assert found.shape == (45 * scale, 71 * scale, 3) and np.abs(found - expected)[inner, inner].max() <= 1
    assert np.abs(run(path, "auto") - expected)[inner, inner].max() <= 1


@pytest.mark.skipif(find_kernel() is None, reason="no library was built for this processor")
def test_the_kernel_takes_only_what_it_computes_alike(tmp_path):
    def reorder(model):
        model.graph.node[-3].attribute[1].s = b"DCR"

    said = []
    for name, change in (("same", lambda _: None), ("other", reorder)):
        path = write_onnx(tmp_path / f"{name}.onnx", compact(), change=change)
        load_upscaler(str(path), device="cpu", report=said.append)
    assert "with the kernel" in said[0] and "on CPU through onnxruntime" in said[1]


def test_sizes_are_padded_to_the_multiple_that_a_model_needs(tmp_path):
    def in_blocks(model):
        model.graph.node[0].input[0] = "again"
        model.graph.node.insert(0, onnx.helper.make_node("DepthToSpace", ["blocks"], ["again"], blocksize=4))
        model.graph.node.insert(0, onnx.helper.make_node("SpaceToDepth", ["input"], ["blocks"], blocksize=4))

    path = write_onnx(tmp_path / "model.onnx", compact(2), change=in_blocks)
    assert OnnxNetwork(path).multiple == 4
    assert np.abs(run(path) - run(write_onnx(tmp_path / "plain.onnx", compact(2))))[:-8, :-8].max() <= 1


@pytest.mark.slow
def test_a_video_is_made_by_it_once(tmp_path):
    model, source = (
        write_onnx(tmp_path / "m.onnx", compact(2)),
        write_video(tmp_path / "in.mp4", [0, 512], size=(32, 48)),
    )
    made = upscale(source, model=str(model), engine="onnxruntime")
    assert made.target.name == "in_x2.mp4" and made.verification.ok
    assert upscale(source, model=str(model), engine="onnxruntime").already_finished


def second_input(model):
    model.graph.input.append(onnx.helper.make_tensor_value_info("strength", onnx.TensorProto.FLOAT, [1]))


def channels_last(model):
    model.graph.input[0].CopyFrom(onnx.helper.make_tensor_value_info("input", onnx.TensorProto.FLOAT, [1, "h", "w", 3]))


def external(model):
    onnx.external_data_helper.set_external_data(model.graph.initializer[0], "weights.bin")


def external_constant(model):
    external(model)
    tensor = model.graph.initializer.pop(0)
    model.graph.node.insert(0, onnx.helper.make_node("Constant", [], [tensor.name], value=tensor))


def filled(value):
    def change(model):
        bias = model.graph.initializer[-2]
        bias.raw_data = np.full(bias.dims, value, np.float32).tobytes()

    return change


def features(model):
    model.graph.output[0].CopyFrom(onnx.helper.make_tensor_value_info("x0", onnx.TensorProto.FLOAT, None))


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (second_input, "strength.*expected one input"),
        (channels_last, "1 x 3 x height x width"),
        (external, "external data"),
        (external_constant, "external data"),
        (filled(np.nan), "NaN"),
        (filled(127), "from 0 to 1"),
        (features, "makes 1 x 16"),
        (lambda model: setattr(model.graph.node[0], "op_type", "RunPython"), "cannot load it.*RunPython"),
    ],
)
def test_other_models_are_refused_in_one_line(tmp_path, capfd, change, reason):
    with pytest.raises(CheckpointError, match=reason) as error:
        load_upscaler(str(write_onnx(tmp_path / "model.onnx", compact(), change=change)))
    assert "\n" not in str(error.value) and capfd.readouterr() == ("", "")


@pytest.mark.parametrize(
    ("content", "reason"), [(b"", "not an ONNX"), (b"text", "not an ONNX"), (b"<html>", "web page")]
)
def test_other_files_are_refused(tmp_path, content, reason):
    (tmp_path / "model.onnx").write_bytes(content)
    with pytest.raises(CheckpointError, match=reason):
        load_upscaler(str(tmp_path / "model.onnx"))


def test_a_file_that_is_cut_anywhere_is_refused(tmp_path):
    content, draw = write_onnx(tmp_path / "whole.onnx", compact()).read_bytes(), random.Random(0)
    for length in draw.sample(range(len(content)), 40):
        (path := tmp_path / f"{length}.onnx").write_bytes(content[:length])
        with pytest.raises(CheckpointError):
            load_upscaler(str(path))


@pytest.mark.parametrize("most_px", [80, 8])
def test_too_little_memory_leads_to_tiles_or_one_line(tmp_path, most_px):
    upscaler = load_upscaler(str(write_onnx(tmp_path / "m.onnx", compact())), engine="onnxruntime")
    image, own = resize_bicubic(IMAGE, 100, 150), runtime.InferenceSession.run
    expected = upscaler([image])[0].astype(int)

    def short(session, outputs, inputs):
        if max(inputs["input"].shape) > most_px:
            raise Exception(
                "[ONNXRuntimeError] : 6 : RUNTIME_EXCEPTION : Failed to allocate memory for requested buffer"
            )
        return own(session, outputs, inputs)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(runtime.InferenceSession, "run", short)
        if most_px < 64:
            with pytest.raises(OutOfMemoryError):
                upscaler([image])
        else:
            assert np.abs(upscaler([image])[0] - expected).max() <= 1


def test_a_fixed_size_that_does_not_fit_is_refused_before_it_is_tried(tmp_path, monkeypatch):
    monkeypatch.setattr("image_core.networks.community.onnx_network.free_bytes", lambda _: 10**6)
    with pytest.raises(OutOfMemoryError, match="120x90"):
        run(write_onnx(tmp_path / "m.onnx", compact(), size=(90, 120)))


def test_installed_gpu_providers_are_asked_for_in_order(tmp_path, monkeypatch):
    path, asked, said, own = write_onnx(tmp_path / "m.onnx", compact()), [], [], runtime.InferenceSession
    gpus = ["TensorrtExecutionProvider", "CUDAExecutionProvider"]
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(runtime, "get_available_providers", lambda: ["AzureExecutionProvider", *gpus[::-1]])

    def session(content, options, providers, enable_fallback):
        asked.append(dict(providers))
        return own(content, options, providers[-1:], enable_fallback=enable_fallback)

    monkeypatch.setattr(runtime, "InferenceSession", session)
    load_upscaler(str(path), device="cuda:1", report=said.append)
    assert list(asked[-1]) == [*gpus, "CPUExecutionProvider"] and asked[-1][gpus[1]] == {"device_id": "1"}
    assert "no GPU provider" in said[0]
    assert choose_model(str(path)).gpu == 0 and choose_model(str(path), "cpu").gpu is None


@pytest.mark.parametrize("failing", ["at the start", "at the first frame"])
def test_cuda_follows_a_failed_tensorrt_on_the_same_gpu_and_nothing_is_printed(tmp_path, monkeypatch, capfd, failing):
    """The runtime's own constructor runs, on mock providers."""
    gpus, asked = ["TensorrtExecutionProvider", "CUDAExecutionProvider"], []
    create = runtime.InferenceSession._create_inference_session

    def fail(*_):
        raise runtime.capi.onnxruntime_pybind11_state.EPFail("TensorRT could not build an engine")

    def create_on_cpu(session, providers, *arguments):
        asked.append(providers[0])
        if providers[0][0] == gpus[0] and failing == "at the start":
            session._fallback_providers = [gpus[1], "CPUExecutionProvider"]
            raise RuntimeError("libnvinfer.so.10: cannot open shared object file")
        create(session, ["CPUExecutionProvider"], *arguments)
        if providers[0][0] == gpus[0]:
            session.run = fail

    monkeypatch.setattr(runtime, "get_available_providers", lambda: gpus)
    monkeypatch.setattr(runtime.InferenceSession, "_create_inference_session", create_on_cpu)
    assert OnnxNetwork(write_onnx(tmp_path / "m.onnx", compact()), gpu=1).scale == 4
    assert asked[1:] == [(gpus[1], {"device_id": "1"})] and capfd.readouterr().out == ""


def test_models_of_one_architecture_share_no_tensorrt_engine(tmp_path, monkeypatch):
    monkeypatch.setattr(runtime, "get_available_providers", lambda: [TENSORRT])
    first, second = compact(), compact()
    second.body[0].weight.mul_(0.5)
    contents = [write_onnx(tmp_path / "m.onnx", network).read_bytes() for network in (first, second, first)]
    folders = [provider_options(0, content)[TENSORRT]["trt_engine_cache_path"] for content in contents]
    assert folders[0] == folders[2] != folders[1]


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        ({"device": "cuda"}, "onnxruntime-gpu"),
        ({"precision": "fp16"}, "its own precision"),
        ({"engine": "torch"}, "cannot run an ONNX"),
        ({"options": UpscaleOptions(prompt="a cat")}, "--prompt"),
    ],
)
def test_what_cannot_apply_is_refused(tmp_path, monkeypatch, arguments, reason):
    monkeypatch.setattr(runtime, "get_available_providers", lambda: ["CPUExecutionProvider"])
    with pytest.raises((ModelNotFoundError, CheckpointError), match=reason):
        load_upscaler(str(write_onnx(tmp_path / "m.onnx", compact())), **arguments)


def test_the_runtime_is_for_onnx_alone_and_its_absence_is_said(tmp_path, monkeypatch):
    with pytest.raises(ModelNotFoundError, match="only ONNX"):
        choose_model("lite", engine="onnxruntime")
    monkeypatch.setitem(sys.modules, "onnxruntime", None)
    with pytest.raises(ModelNotFoundError, match="onnxruntime"):
        load_upscaler(str(write_onnx(tmp_path / "m.onnx", compact())))


@pytest.mark.slow
def test_the_telemetry_of_the_runtime_is_off(tmp_path, monkeypatch):
    """With it, the runtime stores an identifier of the device in the user's cache."""
    monkeypatch.delenv("ORT_DISABLE_TELEMETRY", raising=False)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    program = """
import os, sys, image_core.networks.community.providers as providers
def check(event, arguments):
    if event == "import" and arguments[0] == "onnxruntime":
        assert os.environ["ORT_DISABLE_TELEMETRY"] == "1"
sys.addaudithook(check)
providers.gpu_providers()
"""
    subprocess.run([sys.executable, "-c", program], check=True)
    assert not list(tmp_path.rglob("deviceid"))


def test_infinity_is_not_clamped_away(tmp_path):
    network = OnnxNetwork(write_onnx(tmp_path / "m.onnx", compact()))
    assert network(torch.full((1, 3, 16, 16), torch.inf)).isnan().all()
