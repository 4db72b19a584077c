"""Runs every way of the program on the CPU and on a pretended device, in one process, and compares.

python -m tests.support.pretended_run cuda|mps PART    one of PARTS, in a folder; prints one JSON object

The folder holds tiny/ and tagging/ (bundles), in.png, in.mkv, raft.safetensors and images/ (to train on).
"""

import contextlib
import functools
import json
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest.mock import patch

from tests.support import pretended

KIND = sys.argv[1] if __name__ == "__main__" else "cuda"
DEVICE = pretended.install(KIND)  # before the project is imported

import av  # noqa: E402
import numpy as np  # noqa: E402
import torch  # noqa: E402
from click.testing import CliRunner  # noqa: E402
from PIL import Image  # noqa: E402

from cli.main import cli  # noqa: E402
from image_core import OSEDiffPipeline  # noqa: E402
from image_core.device.offload import Room  # noqa: E402
from image_core.generator import Generator  # noqa: E402
from image_core.models.catalogue import EMBEDDED  # noqa: E402
from image_core.networks.compact.step import warp as warp_frames  # noqa: E402
from image_core.networks.normalization import use_fast_norms  # noqa: E402
from image_core.networks.unet_folding import fold  # noqa: E402
from image_core.upscalers.seedvr2_planner import SeedVR2Planner  # noqa: E402
from osediff_video.run import segments as missing_segments  # noqa: E402
from tests.support.community_models import compact, write_model  # noqa: E402
from tests.support.media_files import read  # noqa: E402
from tests.support.pairs import draw_picture, to_bytes, write_pairs  # noqa: E402
from tests.support.seedvr2_files import write_seedvr2  # noqa: E402
from tests.support.tiny_compact import write_clip  # noqa: E402
from tests.support.tiny_successors import write_adcsr, write_pisa_sr  # noqa: E402
from tests.support.train_recipes import tiny, tiny_sd21  # noqa: E402
from train import loop  # noqa: E402
from train.settings.recipe import Recipe  # noqa: E402
from train.state import read_run  # noqa: E402

FP32 = ["--precision", "fp32", "--overwrite"]
IMAGE_WAYS = {
    "plain": [], "lite": ["--model", "lite"], "adain": ["--color-fix", "adain"], "wavelet": ["--color-fix", "wavelet"],
    "tiled": ["--scale", "8", "--tile", "128"], "guided": ["--guidance", "3"], "tones": ["--keep-tones"],
    "adaptive": ["--adaptive"], "prompt": ["--prompt", "a cat"], "strength": ["--strength", "0.4"],
    "adapters": ["--lora-scale", "0.5"], "tags": ["--model", "tagging", "--prompt-mode", "tags"],
    "maps": ["--uncertainty", "maps.png", "--draws", "2"],
    "lite tones": ["--model", "lite", "--keep-tones", "--color-fix", "wavelet"],
}  # fmt: skip
HALF_WAYS = {"fp16": ["--precision", "fp16"], "bf16": ["--precision", "bf16"]}
VIDEO_WAYS = {
    "pixel": [], "latent": ["--temporal", "latent"], "off": ["--temporal", "off"],
    "raft": ["--flow", "raft.safetensors"], "adain": ["--color-fix", "adain"], "batch": ["--batch", "3"],
    "maps": ["--uncertainty", "maps", "--draws", "2"], "tags": ["--model", "tagging"],
    "latent strips": ["--temporal", "latent", "--scale", "4", "--tile", "128"],
    "lite latent": ["--model", "lite", "--temporal", "latent", "--no-fuse"],
}  # fmt: skip
X2_WAYS = {
    "resized": ["--scale", "2.5"],
    "deinterlaced": ["--deinterlace", "on"],
    "adjusted": ["--strength", "0.5"],
    "clean": ["--denoise", "0", "--deblock", "0"],
}
X4_WAYS = {"lite": IMAGE_WAYS["lite"], "tones": IMAGE_WAYS["lite tones"], "faithful": ["--model", "lite-faithful"]}
CHAINS = {
    "default": ["--model", "auto", "--scale", "4"], "x2": ["--model", "lite-x2", "--grain", "1"],
    "deinterlaced": ["--model", "lite-x2", "--deinterlace", "on"],
    "x2 raft": ["--model", "lite-x2", "--flow", "raft.safetensors"],
    "x2 prefilter": ["--model", "lite-x2", "--prefilter", "x1.safetensors"],
    "x4 latent": ["--model", "lite-faithful", "--temporal", "latent", "--keep-tones", "--prefilter", "x1.safetensors"],
    "community": ["--model", "x2.safetensors", "--prefilter", "x1.safetensors", "--grain", "1"],
    "restored": ["--model", "x2.safetensors", "--prefilter", "lite-x2", "--grain", "auto"],
    "tags": ["--model", "tagging", "--uncertainty", "more maps", "--draws", "2"],
}  # fmt: skip
OUT_OF_MEMORY: dict[str, Callable[[], Exception]] = {
    "torch": lambda: torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 2 GiB"),
    "driver": lambda: RuntimeError("CUDA error: out of memory"),
    "mps": lambda: RuntimeError("MPS backend out of memory (MPS allocated: 9 GB)"),
}

MOST_PIXELS = (140_000, 100_000, 66_000)
"""Less than the whole image of 448 x 320, and down to the smallest tile."""


def call(*words: str) -> str:
    """Run a command. Raises AssertionError with its output unless it ends well."""
    outcome = CliRunner().invoke(cli, list(words))
    if outcome.exit_code:
        raise AssertionError(f"{' '.join(words)}: {outcome.output}") from outcome.exception
    return outcome.output


def differing(a: np.ndarray, b: np.ndarray) -> tuple[int, float]:
    """Return the largest difference in levels, and the share of values that differ."""
    apart = np.abs(a.astype(int) - b.astype(int))
    return int(apart.max()), float((apart > 0).mean())


def of_the_cpu(make: Callable[[list[str], str], np.ndarray], words: list[str]) -> np.ndarray:
    """Return what the CPU makes, computed once for all devices that are held against it."""
    kept = Path(f"{make.__name__} {' '.join(words)}.npy")
    if not kept.exists():
        np.save(kept, make(words, "cpu"))
    return np.load(kept)


def image(words: list[str], device: str, said: list[str] | None = None) -> np.ndarray:
    model = [] if "--model" in words else ["--model", "tiny"]
    scale = [] if "--scale" in words else ["--scale", "2"]
    told = call("image", "in.png", "-o", "out.png", *FP32, *model, *scale, *words, "--device", device)
    if said is not None:
        said.append(told)
    return np.asarray(Image.open("out.png"))


def video(words: list[str], device: str) -> np.ndarray:
    model = [] if "--model" in words else ["--model", "tiny"]
    temporal = [] if "--temporal" in words else ["--temporal", "pixel"]  # auto depends on the device
    call("upscale", "in.mkv", "-o", "out.mkv", "--codec", "ffv1", "--scale", "2", *FP32, *model, *temporal, *words,
         "--device", device)  # fmt: skip
    with av.open("out.mkv") as container:  # as stored: in RGB, one code value of luma and of chroma add up to 3
        return np.stack([frame.to_ndarray() for frame in container.decode(video=0)])


def transfers() -> dict[str, int]:
    """Return what has crossed since the last call, by direction and line."""
    counted = dict(pretended.COUNTS)
    pretended.COUNTS.clear()
    return counted


def quick() -> dict[str, object]:
    """One way of each kind, and what crosses between CPU and device for a video."""
    results: dict[str, object] = {}
    results["image tags"] = differing(of_the_cpu(image, IMAGE_WAYS["tags"]), image(IMAGE_WAYS["tags"], KIND))
    expected = of_the_cpu(video, [])
    transfers()
    pretended.THREADS.clear()
    results["video pixel"] = differing(expected, video([], KIND))
    results["transfers"] = {line: count for line, count in transfers().items() if "load" not in line}
    results["threads"] = len(pretended.THREADS - {threading.get_ident()})  # but for the one that loads
    with half_precision_runs_over():
        words = ["--precision", "fp16", "--batch", "2", "--temporal", "off"]
        results["video over"] = differing(video(words, "cpu"), video(words, KIND))
    return results


@contextlib.contextmanager
def half_precision_runs_over() -> Iterator[None]:
    """Let nothing that half precision had a part in be a number.

    So the UNet is made again in float32 too: it would make levels of the last bits, which another batch changes.
    """
    plain = Generator.decode

    def decode(generator: Generator, latent: torch.Tensor, image: torch.Tensor) -> torch.Tensor:
        half = any(weights.dtype == torch.float16 for weights in generator.parameters())
        result = plain(generator, latent, image)
        return result * float("nan") if half else result

    Generator.decode = decode  # type: ignore[method-assign]
    yield
    Generator.decode = plain  # type: ignore[method-assign]


def images_and_videos() -> dict[str, object]:
    """Every way of an image and of a video."""
    results: dict[str, object] = {}
    for name, words in IMAGE_WAYS.items():
        kind = "cascade" if "lite" in words else "image"
        results[f"{kind} {name}"] = differing(of_the_cpu(image, words), image(words, KIND))
    for name, words in HALF_WAYS.items():
        # in 16 bits each attention and norm rounds in its own way, so the CPU takes the device's
        with (
            patch("image_core.device.attention.has_fused_attention", lambda _: KIND == "cuda"),
            patch(
                "image_core.engines.torch.fold", lambda one: use_fast_norms(fold(one)) if KIND == "cuda" else fold(one)
            ),
        ):
            expected = image(words, "cpu")
        results[f"half {name}"] = differing(expected, image(words, KIND))
    for name, words in VIDEO_WAYS.items():
        results[f"video {name}"] = differing(of_the_cpu(video, words), video(words, KIND))
    call("preview", "in.mkv", "-o", "preview.mp4", "--model", "tiny", "--seconds", "0.1", "--scale", "2", *FP32,
         "--device", KIND)  # fmt: skip
    results["preview"] = len(read(Path("preview.mp4")))
    results["probe"] = KIND in call("probe", "in.mkv", "--model", "tiny", "--device", KIND)
    return results


def list_chain(words: list[str], device: str) -> tuple[list[str], np.ndarray]:
    """Return the names of the stages of a video, and its frames."""
    built, build = [], missing_segments.build_pipeline
    with patch.object(missing_segments, "build_pipeline", lambda *given: built.append(build(*given)) or built[-1]):
        frames = video(words, device)
    return [stage.name for stage in built[0].stages], frames


def bundled() -> dict[str, object]:
    """Every bundled model and the chain of best, with their defaults: the stages, the frames, and what crosses."""
    write_model(Path("x2.safetensors"), compact(2))
    ways = {
        path.name: ["--model", path.name, "--scale", "2" if "x2" in path.name else "4"] for path in EMBEDDED.iterdir()
    }
    ways["best"] = ["--model", "x2.safetensors", "--prefilter", "lite-x2", "--detail-every", "auto", "--grain", "auto"]
    results: dict[str, object] = {}
    for name, words in sorted(ways.items()):
        (stages, expected), _ = list_chain(words, "cpu"), transfers()
        own, frames = list_chain(words, KIND)
        results[f"stages {name}"], results[f"video {name}"] = [stages, own], differing(expected, frames)
        downloads = sum(count for line, count in transfers().items() if line.startswith("down"))
        results[f"downloads {name}"] = downloads / len(frames)
        if "x2" in name:
            results[f"half {name}"] = differing(frames, video([*words, "--precision", "fp16"], KIND))
    for name, words in X2_WAYS.items():
        words = ["--model", "lite-x2", *words]
        results[f"video {name}"] = differing(of_the_cpu(video, words), video(words, KIND))
    return results


def at_x4() -> dict[str, object]:
    """The x4 models at their own scale, where all of the generator's change is kept."""
    results: dict[str, object] = {}
    for name, way in X4_WAYS.items():
        words = [*way, "--scale", "4"]
        for make in (image, video):
            results[f"{make.__name__} {name}"] = differing(of_the_cpu(make, words), make(words, KIND))
    for model in ("lite", "lite-faithful"):
        words = ["--model", model, "--scale", "4", "--denoise", "0", "--deblur", "0.4"]
        results[f"image sharpened {model}"] = differing(of_the_cpu(image, words), image(words, KIND))
    for model in ("lite", "tiny"):
        words = ["--model", model, "--detail-every", "3", "--no-guard"]
        results[f"video key frames {model}"] = differing(of_the_cpu(video, words), video(words, KIND))
    write_model(Path("x2.safetensors"), compact(2))
    words = ["--model", "x2.safetensors", "--prefilter", "lite-x2"]
    # the guard's thresholds and the flow of a restored frame would amplify the last bit
    for make, way in ((image, words), (video, [*words, "--no-guard", "--temporal", "off"])):
        results[f"{make.__name__} restored"] = differing(of_the_cpu(make, way), make(way, KIND))
    return results


def compare_one_step_models() -> dict[str, object]:
    """An edit to the step, OSEDiff's successors, and the pipeline."""
    results: dict[str, object] = {}
    words = ["--model", "lite", "--scale", "4"]
    before = image(words, KIND)
    with patch("image_core.step.predict_clean", lambda noisy, noise, _: noisy + noise):
        edited = image(words, KIND)
        results["image edited"] = differing(image([*words, "--engine", "kernel"], "cpu"), edited)
    results["edit"] = differing(before, edited)
    adcsr = write_adcsr(Path(f"adcsr-{KIND}")).path.name
    pisa_sr = write_pisa_sr(Path(f"pisa-{KIND}"), Path("tiny")).path.name
    for words in ([adcsr, "--tile", "128"], [pisa_sr, "--fidelity", "0.7", "--temporal", "latent"]):
        results[f"video {words[0]}"] = differing(*(video(["--model", *words], device) for device in ("cpu", KIND)))
    words = ["--model", write_seedvr2(Path(f"seedvr2-{KIND}")).path.name, "--scale", "1"]
    results["image seedvr2"] = differing(*(image(words, device) for device in ("cpu", KIND)))
    with patch.object(SeedVR2Planner, "find_room_for_weights", lambda *_: Room(4 << 20, 4 << 20)):
        results["image seedvr2 offloaded"] = differing(*(image(words, device) for device in ("cpu", KIND)))
    for name in ("lite", "tiny", adcsr, pisa_sr):
        pipe = OSEDiffPipeline.from_pretrained(name)
        outputs = (pipe.to(device)(Image.open("in.png"), strength=0.5).images[0] for device in ("cpu", KIND))
        results[f"image pipeline {name}"] = differing(*map(np.asarray, outputs))
    return results


def threads() -> dict[str, object]:
    """For each kind of chain, how many threads use the device, beside the one that loads the model."""
    write_model(Path("x1.safetensors"), compact(1))
    write_model(Path("x2.safetensors"), compact(2))
    results: dict[str, object] = {}
    for name, words in CHAINS.items():
        pretended.THREADS.clear()
        video(words, KIND)
        results[name] = len(pretended.THREADS - {threading.get_ident()})
    return results


def fail_above(most: int, error: Callable[[], Exception], name: str, tensors: tuple[torch.Tensor, ...]) -> None:
    """Raise where a convolution sees an image of more pixels."""
    if name == "conv2d" and tensors[0].shape[1] == 3 and tensors[0].numel() > 3 * most:
        raise error()


def shortage() -> dict[str, object]:
    """Let memory run out above some size of what a convolution sees: the ladder steps down until it fits."""
    results: dict[str, object] = {}
    words = ["--model", "tiny", "--scale", "8"]
    expected = of_the_cpu(image, [*words, "--tile", "256"])  # the smallest tiles, where each of the limits leads
    for form, error in OUT_OF_MEMORY.items():
        for most in MOST_PIXELS:
            DEVICE.limit = functools.partial(fail_above, most, error)
            said: list[str] = []
            result = image(words, KIND, said)
            DEVICE.limit = lambda *_: None
            results[f"{form} {most}"] = [*differing(expected, result), "out of memory" in said[0]]
    return results


@contextlib.contextmanager
def noting_devices() -> Iterator[set[str]]:
    """Yield the types of the devices that hold the samples and the weights of each step. "auto" finds the GPU."""
    devices: set[str] = set()
    take_turns = loop.take_turns

    def note(accelerator, stage, state, config, batch, *more):
        weights = (weight for module in stage.modules.values() for weight in module.parameters())
        devices.update(tensor.device.type for tensor in (batch.low, batch.high, *weights))
        take_turns(accelerator, stage, state, config, batch, *more)

    with patch.object(loop, "take_turns", note), patch("image_core.device.choice.may_have_gpu", lambda: True):
        yield devices


def training(folder: Path, runs: Path) -> dict[str, object]:
    """Two steps of each model: the largest difference of any weight, and the devices used. runs: an empty folder."""
    results: dict[str, object] = {}
    images = folder / "images"
    loop.run(tiny(folder, images, "stage=prior", "loop.steps=1", "loop.device=cpu"), runs / "prior", lambda _: None)
    losses = ("loss.adversarial=0.2", "loss.feature_matching=0.3", "loss.latent=0.1", "loss.balance=true")
    lite = ("loop.steps=2", f"start.prior={(runs / 'prior').as_posix()!r}", "vsd.weight=0.5", *losses)
    warp = ("loop.steps=1", "data.frames=2", "loss.warp=0.5")
    sd21 = ("loop.steps=2", "sd21.gradient_checkpointing=false")  # it would recompute outside the pretence
    high, low = write_pairs(runs)

    def train(make_recipe: Callable[[str], Recipe]) -> Callable[[str, Path], object]:
        return lambda device, out: loop.run(make_recipe(f"loop.device={device}"), out, lambda _: None)

    def tune(*words: str) -> Callable[[str, Path], object]:
        @patch("train.finetune.api.FineTuning.fit_steps", lambda *_: 2)
        @patch("train.stages.compact.on_kernel", lambda _: warp_frames)  # the kernel's warp approximates its gradient
        @patch("train.stages.tuning.on_kernel", lambda _: None)
        def run(device: str, out: Path) -> None:
            call("finetune", *words, "-o", str(out.with_suffix("")), "--device", device)

        return run

    ways = {
        "lite": train(lambda device: tiny(folder, images, *lite, "loop.ema=0.9", device)),
        "warp": train(lambda device: tiny(folder, images, *warp, device)),
        "sd21": train(lambda device: tiny_sd21(folder / "base", images, folder, *sd21, device)),
        "finetune pairs": tune(str(high), "--low", str(low), "--model", "lite-x2-fast"),
        "finetune x4": tune(str(high)),
        "finetune video": tune(str(write_pan(runs / "pan.mkv")), "--model", "lite-x2-fast"),
    }
    for name, run in ways.items():
        states = []
        used = []
        for device in ("cpu", "auto"):
            out = runs / f"{name}-{device}.training"
            with noting_devices() as devices:
                run(device, out)
            states.append(read_run(out)["modules"])
            used += devices
        pairs = [(one, states[1][module][key]) for module in states[0] for key, one in states[0][module].items()]
        results[name] = max(float((a.double() - b.double()).abs().max()) for a, b in pairs), used
    return results


def write_pan(path: Path) -> Path:
    return write_clip(path, [to_bytes(np.roll(draw_picture(number // 14), number, 1)) for number in range(42)])


PARTS: dict[str, Callable[[], dict[str, object]]] = {
    "quick": quick,
    "pictures": images_and_videos,
    "bundled": bundled,
    "x4": at_x4,
    "one step": compare_one_step_models,
    "threads": threads,
    "shortage": shortage,
    "training": lambda: training(Path.cwd(), Path(tempfile.mkdtemp(dir=Path.cwd()))),
}

if __name__ == "__main__":
    torch.set_num_threads(1)
    sys.stdout.write(json.dumps(PARTS[sys.argv[2]]()) + "\n")
