"""How fast community models run here. Prints JSON lines; times are CPU seconds (user and system) on one core.

python -m benchmarks.community_speed against CLIP FILE... [--frames 24] [--turns 1]
python -m benchmarks.community_speed relative

against: whole processes in turns, on the clip at 854x480: `osediff-video upscale` with its defaults, and a plain loop
    (decode, network, the same encoder settings) with the same Compact or SPAN in ncnn or onnxruntime, whichever is
    faster on one frame. FILE: the weights of a Compact, or a SPAN as ONNX. Needs the extras onnx and vulkan.
    ratio_after_first: less the time for a clip of one frame, which is what a long video approaches.
relative: the table `speed` of the catalogue: single frames of 320x180, with random weights of each architecture,
    and with the restoration controls at 0.
"""

import argparse
import itertools
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
import warnings
from collections.abc import Callable
from functools import partial
from pathlib import Path

import av
import numpy as np
import torch
from safetensors.torch import save_file
from spandrel.architectures import ESRGAN, PLKSR, RCAN, SPAN, Compact
from torch import nn

from benchmarks.support.stamp import stamp
from image_core.engines.vulkan.feedforward import write_span, write_srvgg
from image_core.engines.vulkan.graph import GraphWriter
from image_core.kernel.feedforward import Conv
from image_core.models.catalogue import EMBEDDED
from image_core.models.download.community import write_bundle
from image_core.networks.community.catalogue import MAIN, entries
from image_core.networks.community.onnx_graph import read_graph
from image_core.networks.community.torch_network import TorchNetwork, read_state
from osediff_video import load_upscaler
from osediff_video.options.encoding import DEFAULT_PRESET
from osediff_video.workflow.bench import peers

HEIGHT, WIDTH = 480, 854
RGB = {"num_in_ch": 3, "num_out_ch": 3}
ARCHITECTURES: dict[str, Callable[[], nn.Module]] = {
    "realesr-general": lambda: Compact.Compact(**RGB, num_conv=32, upscale=4),
    "realesr-animevideo": lambda: Compact.Compact(**RGB, num_conv=16, upscale=4),
    "openproteus animejanai": lambda: Compact.Compact(**RGB, num_conv=16, upscale=2),
    "liveaction-span": lambda: SPAN.SPAN(**RGB, upscale=2, norm=False),
    "animesharp": lambda: RCAN.RCAN(scale=2, norm=False),
    "realesrgan-x4plus ultrasharp": lambda: ESRGAN.ESRGAN(scale=4),
    "nomos-webphoto": lambda: PLKSR.RealPLKSR(upscaling_factor=4),
    "deh264": lambda: PLKSR.RealPLKSR(upscaling_factor=1),
}
LOOP = f"""
import sys
from pathlib import Path
from osediff_video.workflow.bench import peers
peers.PRESET, (source, target, file) = {DEFAULT_PRESET["libx264"]!r}, map(Path, sys.argv[1:])
peers.loop(source, target, peers.onnx_network(file) if file.suffix else peers.read_network(file.parent, file.name, 1))
"""


def write_ncnn(convs: list[Conv], path: Path) -> Path:
    """Write a Compact, or a SPAN without normalization, as ncnn's converter does."""
    graph = GraphWriter()
    write = write_span if convs[0].slopes is None else write_srvgg
    graph.layer("Noop", write(graph, graph.layer("Input", name="data"), convs), name="output")
    path.with_suffix(".param").write_text(graph.text())
    path.with_suffix(".bin").write_bytes(b"".join(graph.weights))
    return path


def peer_files(file: Path, folder: Path) -> dict[str, Path]:
    if file.suffix == ".onnx":
        return {"ncnn": write_ncnn(read_graph(file).convs, folder / "model"), "onnxruntime": file}
    network, exported = TorchNetwork(read_state(file), str(file)), folder / "model.onnx"
    with warnings.catch_warnings(action="ignore"):
        torch.onnx.export(
            network.module, (torch.zeros(1, 3, HEIGHT, WIDTH),), exported, external_data=False, verbose=False
        )
    return {"ncnn": write_ncnn(network.convs(), folder / "model"), "onnxruntime": exported}


def write_source(clip: Path, target: Path, frames: int) -> np.ndarray:
    """Write the start of a clip at 480p, and return its last frame."""
    with av.open(str(clip)) as reader, av.open(str(target), "w") as writer:
        stream = writer.add_stream("libx264", rate=25, options={"crf": "23"})
        stream.codec_context.height = HEIGHT
        stream.codec_context.width = WIDTH
        for frame in itertools.islice(reader.decode(video=0), frames):
            image = frame.to_ndarray(width=WIDTH, height=HEIGHT, format="rgb24")
            writer.mux(stream.encode(av.VideoFrame.from_ndarray(image, "rgb24")))
        writer.mux(stream.encode())
    return image


def timed(work: Callable[[], object]) -> float:
    """Return the CPU time of this process and of the children that `work` waits for."""

    def used() -> float:
        return time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    before = used()
    work()
    return used() - before


def against(clip: Path, file: Path, frames: int, turns: int, folder: Path) -> dict[str, object]:
    source, target = folder / "source.mp4", folder / "result.mp4"
    image, files, upscaler = write_source(clip, source, frames), peer_files(file, folder), load_upscaler(str(file))
    networks = {
        "ours": lambda one: upscaler([one])[0],
        "ncnn": peers.read_network(folder, "model", 1),
        "onnxruntime": peers.onnx_network(files["onnxruntime"]),
    }
    results = {name: network(image) for name, network in networks.items()}  # also warms them up
    exact = load_upscaler(str(file), precision="fp32")([image])[0].astype(int)
    errors = {name: np.abs(result - exact) for name, result in results.items()}
    assert errors["ncnn"].max() <= 1 and errors["onnxruntime"].max() <= 1
    network_s = {name: round(timed(partial(network, image)), 2) for name, network in networks.items()}
    rival = min(files, key=network_s.__getitem__)
    write_source(clip, folder / "one.mp4", 1)

    def both(source: Path) -> tuple[float, float]:
        target.unlink(missing_ok=True)
        ours = [sys.executable, "-m", "cli", "upscale", source, "-o", target, "--model", file]
        loop = [sys.executable, "-c", LOOP, source, folder / "loop.mp4", files[rival]]
        run = partial(subprocess.run, check=True, capture_output=True)
        return timed(partial(run, ours)), timed(partial(run, loop))

    first = both(folder / "one.mp4")
    ours, loop = map(statistics.median, zip(*(both(source) for _ in range(turns)), strict=True))
    row = {"model": file.stem, "frames": frames, "turns": turns, "network_s": network_s, "rival": rival}
    row |= {
        "kernel": upscaler.kernel,
        "error": {"mean": round(errors["ours"].mean(), 3), "most": int(errors["ours"].max())},
    }
    row |= {"ours_s": round(ours, 1), "loop_s": round(loop, 1), "ratio": round(loop / ours, 2)}
    return row | {"ratio_after_first": round((loop - first[1]) / (ours - first[0]), 2)} | stamp(file)


def relative(folder: Path) -> dict[str, float]:
    image = np.random.default_rng(0).integers(0, 256, (180, 320, 3), np.uint8)
    models = {path.name: path.name for path in sorted(EMBEDDED.iterdir())}
    for names, build in ARCHITECTURES.items():
        save_file({key: one.clone() for key, one in build().state_dict().items()}, folder / f"{names}.safetensors")
        models[names] = str(folder / f"{names}.safetensors")
    for name, entry in entries().items():
        if entry.weights:
            file = next(Path(model) for names, model in models.items() if entry.weights in names.split())
            models[name] = str(write_bundle(entry, {MAIN: file}, folder / name).path)
    seconds = {}
    for names, model in models.items():
        work = partial(load_upscaler(model, device="cpu").for_damage(None), [image])
        times = [timed(work)]
        times += [timed(work) for _ in range(4 if times[0] < 2 else 0)]
        seconds |= dict.fromkeys(names.split(), statistics.median(times))
    return {name: float(f"{seconds['realesr-general'] / value:.2g}") for name, value in seconds.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=("against", "relative"))
    parser.add_argument("clip", nargs="?", type=Path)
    parser.add_argument("files", nargs="*", type=Path)
    parser.add_argument("--frames", type=int, default=24)
    parser.add_argument("--turns", type=int, default=1)
    arguments = parser.parse_args()
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    torch.set_num_threads(1)
    with tempfile.TemporaryDirectory() as folder:
        if arguments.what == "relative":
            print(json.dumps(relative(Path(folder))))
        for file in arguments.files:
            print(
                json.dumps(against(arguments.clip, file, arguments.frames, arguments.turns, Path(folder))), flush=True
            )


if __name__ == "__main__":
    main()
