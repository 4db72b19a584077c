"""Run videos on a pretended CUDA device with graphs, shortages and overflows, and print as JSON what comes of it.

python -m tests.support.pretended_replay PART...    in an empty folder
"""

import json
import sys
from collections.abc import Callable
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from unittest.mock import patch

from tests.support import pretended

DEVICE = pretended.install("cuda")  # before the project is imported

import numpy as np  # noqa: E402
import torch  # noqa: E402

from image_core.arrays import on_torch  # noqa: E402
from image_core.arrays.placement import to_host  # noqa: E402
from image_core.arrays.steps import keep_alive  # noqa: E402
from image_core.device.graphs import Graphs  # noqa: E402
from image_core.generator import Generator  # noqa: E402
from image_core.networks.compact.network import CompactNetwork  # noqa: E402
from osediff_video import upscale_frames, upscale_image  # noqa: E402
from osediff_video.planes import yuv  # noqa: E402
from osediff_video.planning.plan import VideoPlan  # noqa: E402
from tests.support.pretended_counts import count_frames  # noqa: E402
from tests.support.replay_clips import SEGMENT_FRAMES, draw_frames, load_case, run_case, write_sources  # noqa: E402

FOLDER = Path()


@contextmanager
def count_replays():
    replays = []
    replay = Graphs.replay
    with patch.object(Graphs, "replay", lambda *given: replays.append(1) or replay(*given)):
        yield replays


def compare_with_eager(*names: str) -> dict[str, object]:
    """Return for each case whether the frames are equal, and how many steps were replayed."""
    results = {}
    for name in names:
        with patch.object(VideoPlan, "segment_frames", SEGMENT_FRAMES):
            expected = run_case(FOLDER, name, load_case(name, "cuda", replays=False))
            with count_replays() as replays, patch.object(Graphs, "try_capture", capture_and_forget):
                made = run_case(FOLDER, name, load_case(name, "cuda"))
        results[name] = np.array_equal(made, expected), len(replays)
    return results


def capture_and_forget(graphs, *given, try_capture=Graphs.try_capture):
    """Empty a cache of constants after each capture, as other sizes would."""
    graph = try_capture(graphs, *given)
    assert graph is not None
    on_torch.upload_taps.cache_clear()
    return graph


def catch_mistakes() -> dict[str, object]:
    """Return what the device makes of steps that break the rules, and of one that keeps them."""
    state = {}

    def read_constant(values, keeps):
        keep_alive([state["constant"]] if keeps else [])
        return values + state["constant"]

    steps: dict[str, Callable] = {
        "baked number": lambda values: values + state["number"],
        "wait": lambda values: values + float(values.sum()),
        "upload": lambda values: values + torch.ones(4).to("cuda"),
        "stale buffer": partial(read_constant, keeps=False),
        "kept buffer": partial(read_constant, keeps=True),
    }
    results = {}
    for name, step in steps.items():
        graphs = Graphs("cuda:0")
        try:
            for number in range(3):
                state.update(number=number, constant=torch.ones(4, device="cuda"))
                values = torch.full((4,), float(number), device="cuda")
                is_right = torch.equal(graphs.call(name, step, [values]), step(values))
            results[name] = "right" if is_right else "wrong"
        except AssertionError as error:
            results[name] = str(error)
    return results


def find_owner() -> str:
    """Return the type of what owns the memory of a downloaded array: a tensor would keep it pinned."""
    owner = to_host(torch.ones(4, device="cuda"))
    while getattr(owner, "base", None) is not None:
        owner = owner.base
    return type(owner).__name__


def run_short_image() -> int:
    """Return the largest difference in an image whose guard runs out of memory."""
    model = load_case("x4", "cuda")
    run = partial(upscale_image, draw_frames("short")[0])
    expected = run(model=model).astype(int)
    with patch("osediff_video.planes.yuv.resize_plane", side_effect=fail_on_device):
        return int(np.abs(run(model=model) - expected).max())


def fail_on_device(plane, size, resize=yuv.resize_plane):
    if isinstance(plane, torch.Tensor):
        raise torch.OutOfMemoryError("CUDA out of memory")
    return resize(plane, size)


def count(*names: str) -> dict[str, object]:
    pretended.HOST_CLOCK.calibrate(1)
    results = {}
    for name in names:
        model = load_case(name, "cuda")
        with count_frames() as results[name]:
            run_case(FOLDER, name, model, source="pan")
    pretended.HostClock.is_calibrated = False
    return results


def run_limited(run: Callable[..., np.ndarray], model, limit: Callable[[str], None]) -> np.ndarray:
    """Run a job. limit: is called with the line of each allocation, and may raise."""
    DEVICE.limit = lambda *_: limit(pretended.asker())
    try:
        return run(model)
    finally:
        DEVICE.limit = lambda *_: None


def fail_once(place: str, passed: int = 0) -> Callable[[str], None]:
    """Return a limit that fails once at a line, after it has let so many allocations pass there."""
    seen = []

    def limit(line: str) -> None:
        if line == place:
            seen.append(line)
            if len(seen) == passed + 1:
                raise torch.OutOfMemoryError("CUDA out of memory")

    return limit


def run_short(name: str, stride: str) -> dict[str, object]:
    """Return the largest difference after a shortage at each line that allocates, or at the first of each file."""
    run = partial(run_case, FOLDER, name, source="short")
    lines: dict[str, None] = {}
    expected = run_limited(run, load_case(name, "cuda"), lines.setdefault)
    places = list(lines) if stride == "line" else list({line.split(":")[0]: line for line in reversed(lines)}.values())
    return {
        place: int(np.abs(run_limited(run, load_case(name, "cuda"), fail_once(place)) - expected).max())
        for place in places
    }


def run_stream(model, **more) -> np.ndarray:
    return np.stack(list(upscale_frames(draw_frames("pan"), model=model, **more))).astype(int)


def run_ladder() -> dict[str, object]:
    """Let every allocation outside the networks fail from some frame on, in a job and in both kinds of stream."""
    ways = {
        "job": partial(run_case, FOLDER, "x2", source="pan"),
        "stream": run_stream,
        "live": partial(run_stream, max_delay_frames=8),
    }
    results = {}
    for way, run in ways.items():
        said = []
        downloads = []

        def limit(line: str, downloads=downloads) -> None:
            if line.startswith("pipeline/finishing.py"):
                downloads.append(line)
            if len(downloads) > 12 and line.startswith(("pipeline/finishing.py", "recurrent/patterns.py")):
                raise torch.OutOfMemoryError("CUDA out of memory")

        with patch.object(VideoPlan, "segment_frames", SEGMENT_FRAMES):
            expected = run(load_case("x2", "cuda"))
            made = run_limited(partial(run, report=said.append), load_case("x2", "cuda"), limit)
        remedies = [line for line in said if "out of memory" in line]
        results[way] = len(made) == len(expected), float(np.abs(made - expected).mean()), remedies
    return results


def overflow_in_light(network: type, method: str):
    """Let half precision give NaN for bright frames. The step decides that on the device, as a real overflow does."""
    plain = getattr(network, method)

    def overflow(module, first, *others):
        result = plain(module, first, *others)
        if not any(weight.dtype == torch.float16 for weight in module.parameters()):
            return result
        light = others[0].mean() if others else first[:, 6].mean()
        return result + (0.5 - light).sqrt() * 0

    return patch.object(network, method, overflow)


def convolve_in_float32(layer, values, weight, bias, convolve=torch.nn.Conv2d._conv_forward):
    """Most CPUs are very slow in half precision."""
    return convolve(layer, values.float(), weight.float(), None if bias is None else bias.float()).to(values.dtype)


@patch.object(torch.nn.Conv2d, "_conv_forward", convolve_in_float32)
def run_overflow() -> dict[str, object]:
    """Compare deferred checks with immediate ones, for a clip with bright frames."""
    results = {}
    for name, network, method in (("x2", CompactNetwork, "forward"), ("x4", Generator, "decode")):
        said = []
        load = partial(load_case, name, "cuda", precision="fp16")
        with overflow_in_light(network, method), patch.object(VideoPlan, "segment_frames", SEGMENT_FRAMES):
            made = run_case(FOLDER, name, load(), source="flash", report=said.append)
            streamed = np.stack(list(upscale_frames(draw_frames("flash"), model=load())))
            with patch("osediff_video.pipeline.pipeline.Pipeline.is_resident", False):
                expected = run_case(FOLDER, name, load(), source="flash")
        lights = [frames.reshape(len(frames), -1).mean(1) for frames in (streamed, draw_frames("flash"))]
        is_reported = any("overflowed" in line for line in said)
        results[name] = np.array_equal(made, expected), is_reported, float(np.abs(lights[0] - lights[1]).max())
    return results


PARTS = {
    "eager": compare_with_eager,
    "mistakes": catch_mistakes,
    "count": count,
    "owner": find_owner,
    "image": run_short_image,
    "short": run_short,
    "ladder": run_ladder,
    "overflow": run_overflow,
}

if __name__ == "__main__":
    torch.set_num_threads(1)
    write_sources(FOLDER)
    found = {part: PARTS[part.split(",")[0]](*part.split(",")[1:]) for part in sys.argv[1:]}
    sys.stdout.write(json.dumps(found) + "\n")
