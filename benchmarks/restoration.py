"""Measure x2 upscaling of damaged video against FFmpeg's Lanczos: one JSON line a method and kind of source.

The damage is made by FFmpeg's filters, which training does not use. A method is a model, optionally with controls, as
in `lite-x2,denoise=0.3`; `off` stands for all four at 0. The peer upscales two single frames by 4, followed by Lanczos,
and is compared with Lanczos on the same two. Scores are those of `benchmarks.small_factors`. No grain is added.
"""

import argparse
import json
import tempfile
from collections.abc import Callable
from fractions import Fraction
from pathlib import Path

import av
import numpy as np

from benchmarks.small_factors import PEER_FRAMES, Frames, mean_and_median, peer, perceptual_distance
from benchmarks.support.encoded_clips import CLIPS, HEIGHT, WIDTH, decoded, ground_truth, scaled
from benchmarks.support.methods import PEER, chain_stamp, peers_installed
from benchmarks.support.stamp import stamp
from image_core.options.controls import Controls, given_controls
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from train.data.encoders import encoder_options

SOURCES = {
    "noisy": ("{reduce},noise=alls=14:allf=t", 20),
    "soft": ("gblur=sigma={sigma}:steps=3,{reduce}", 23),
    "tape": (
        f"scale={WIDTH // 4}:{HEIGHT // 2}:flags=bicubic,{{reduce}},gblur=sigma=2:sigmaV=0.5:planes=6,"
        "chromashift=cbh=1:crh=1,unsharp=7:3:1.2,noise=alls=10:allf=t",
        20,
    ),
    "clean": ("{reduce}", 23),
    "slight noise": ("{reduce},noise=alls=8:allf=t", 23),
    "strong noise": ("{reduce},noise=alls=20:allf=t", 20),
}
"""FFmpeg's filters, and the CRF of H.264 after them. `write_damaged` fills in the fields."""

BLUR_SOURCE_PX = 0.9


def write_damaged(truth: Frames, filters: str, crf: int, path: Path, scale: int = 2) -> None:
    reduce = f"scale={WIDTH // scale}:{HEIGHT // scale}:flags=bicubic"
    filters, graph = filters.format(reduce=reduce, sigma=BLUR_SOURCE_PX * scale), av.filter.Graph()
    source = graph.add_buffer(None, WIDTH, HEIGHT, truth[0].format, None, Fraction(1, 25))
    steps = [graph.add(*step.split("=", 1)) for step in (*filters.split(","), "format=yuv420p")]
    graph.link_nodes(source, *steps, graph.add("buffersink")).configure()
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, options=encoder_options("libx264", crf, "medium"))
        stream.codec_context.width = WIDTH // scale
        stream.codec_context.height = HEIGHT // scale
        stream.codec_context.thread_count = 1
        for number, frame in enumerate(truth):
            frame.pts, frame.time_base = number, Fraction(1, 25)
            graph.vpush(frame)
            container.mux(stream.encode(graph.vpull()))
        container.mux(stream.encode(None))


def parse_method(method: str, scale: int = 2) -> tuple[str, UpscaleOptions]:
    model, *settings = method.split(",")
    controls = Controls()._asdict() if "off" in settings else {}
    controls |= {name: float(value) for name, _, value in (part.partition("=") for part in settings) if value}
    return model, UpscaleOptions(scale, **controls)


def stamp_of(method: str, scale: int = 2) -> dict[str, object]:
    model, options = parse_method(method, scale)
    return chain_stamp(model, scale=scale, deinterlace="off", **given_controls(options))


def ours(method: str, found: list[str], scale: int = 2) -> Callable[[Path], Frames]:
    """Return what upscales a file as `upscale` does, losslessly. found: gets what the automatic controls report."""
    upscaler = load_upscaler(*parse_method(method, scale), report=found.append)
    encoding, video = (
        Encoding("x264", crf=0, preset="ultrafast", pix_fmt="yuv420p"),
        VideoOptions(deinterlace="off", grain=0),
    )

    def run(low: Path) -> Frames:
        found.clear()
        target = low.with_name("result.mkv")
        return decoded(upscale(low, target, model=upscaler, video=video, encoding=encoding, overwrite=True).target)

    return run


def scores(results: Frames, truth: Frames, scored_frame: int | None) -> dict[str, float]:
    errors = np.stack([a.to_ndarray().astype(np.float32) - b.to_ndarray() for a, b in zip(results, truth, strict=True)])
    luma, chroma = np.split(errors, [truth[0].height], axis=1)
    found = {"luma": np.mean(luma**2), "chroma": np.mean(chroma**2), "flicker": np.abs(np.diff(luma, axis=0)).mean()}
    if scored_frame is not None:
        found["lpips"] = perceptual_distance(results[scored_frame], truth[scored_frame])
    return {name: float(value) for name, value in found.items()}


def summary(ratios: dict[str, dict[str, float]]) -> dict[str, object]:
    """Return mean and median over clips. ratios: each score of a method over Lanczos's, by clip."""
    units = {
        "luma": lambda ratio: -10 * np.log10(ratio),
        "chroma": lambda ratio: -10 * np.log10(ratio),
        "lpips": lambda ratio: 100 * ratio - 100,
        "flicker": float,
    }
    result: dict[str, object] = {}
    for name in next(iter(ratios.values())):
        result[name] = mean_and_median([units[name](own[name]) for own in ratios.values()])
    return result | {
        "luma_by_clip": {clip: round(float(units["luma"](own["luma"])), 2) for clip, own in ratios.items()}
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--methods", nargs="+", default=["lite-x2", PEER])
    parser.add_argument("--sources", nargs="+", choices=SOURCES, default=[one for one in SOURCES if one != "clean"])
    parser.add_argument("--clips", nargs="+", choices=CLIPS, default=list(CLIPS))
    parser.add_argument("--no-lpips", action="store_true", help="it takes most of the time")
    parser.add_argument("--found", action="store_true", help="add what the automatic controls chose")
    arguments, found = parser.parse_args(), list[str]()
    truths = {clip: ground_truth(arguments.data / CLIPS[clip]) for clip in arguments.clips}
    with peers_installed(arguments.data):
        methods = {
            name: peer(PEER, arguments.data / "peers") if name == PEER else ours(name, found)
            for name in arguments.methods
        }
    for source in arguments.sources:
        ratios: dict[str, dict] = {name: {} for name in methods}
        chosen: dict[str, dict] = {name: {} for name in methods}
        for clip, truth in truths.items():
            with tempfile.TemporaryDirectory() as folder:
                write_damaged(truth, *SOURCES[source], low := Path(folder, "low.mkv"))
                lanczos, baselines = scaled(decoded(low), WIDTH, HEIGHT, "lanczos"), {}
                for name, run in methods.items():
                    part, scored = (PEER_FRAMES, 0) if name == PEER else (slice(None), PEER_FRAMES.start)
                    frame = None if arguments.no_lpips else scored
                    if scored not in baselines:
                        baselines[scored] = scores(lanczos[part], truth[part], frame)
                    own = scores(run(low), truth[part], frame)
                    ratios[name][clip] = {key: own[key] / baselines[scored][key] for key in own}
                    chosen[name][clip] = list(found)
        for name in methods:
            more = {"found": chosen[name]} if arguments.found else {}
            row = {"source": source, "method": name, **summary(ratios[name]), **more}
            print(json.dumps(row | (stamp(PEER, "image") if name == PEER else stamp_of(name))), flush=True)


if __name__ == "__main__":
    main()
