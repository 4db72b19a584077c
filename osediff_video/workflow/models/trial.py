"""Run a model on the test picture, on the device and in the precision that a job would use."""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import platformdirs

from image_core.device.memory import Size, Workload
from image_core.device.peak_memory import peak_ram, peak_vram
from image_core.errors import NotFiniteError, OseDiffError, OutputError
from image_core.images import ImageArray, resize_bicubic
from image_core.options.upscale import Engine, Precision
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.choice import choose_model
from image_core.upscalers.clips import Clip, ClipUpscaler
from image_core.upscalers.interface import Upscaler
from osediff_video.images.image_file import ImageFile, write_image
from osediff_video.workflow.models.measures import list_problems, measure_result
from osediff_video.workflow.models.picture import degrade_image, pan_image, read_original

CLIP_LATENTS = 2
"""After the first frame. The second is the first that follows a whole latent."""

TILE_PX = 448
"""Between the height and the width of the test picture."""


@dataclass
class ModelCheck:
    """Hold what a check found. What it did not reach, because the model failed before, is None or empty.

    identity: of the weights and their precision. kernel, provider: as in `Upscaler`.
    run_s: of the first call, which includes the device's warm-up. peak_ram_bytes: of the whole process.
    peak_vram_bytes: None without a GPU whose backend records it. messages: what loading and running reported.
    images: "before", which is bicubic, "after" and "original", all of one size.
    frames: how many were upscaled. A model that reads clips gets a pan; the images and measures are then those of the
    first frame that fails, or of the last.
    """

    identity: str | None = None
    device: str | None = None
    kernel: str | None = None
    provider: str | None = None
    is_on_gpu: bool = False
    scale: float | None = None
    load_s: float | None = None
    run_s: float | None = None
    peak_ram_bytes: int | None = None
    peak_vram_bytes: int | None = None
    measures: dict[str, float] = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    messages: list[str] = field(default_factory=list)
    images: dict[str, ImageArray] = field(default_factory=dict)
    frames: int | None = None


def check_model(
    name: str,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    report: Callable[[str], None] = lambda _: None,
    loaded: Callable[[], None] = lambda: None,
) -> ModelCheck:
    """Upscale the test picture at the model's own scale, and judge the result. Every failure becomes a problem.

    loaded: called between loading the model and running it.
    """
    check = ModelCheck()

    def record(message: str) -> None:
        check.messages.append(message)
        report(message)

    try:
        model = load_model(check, name, device, precision, engine, record)
        loaded()
        run_model(check, model)
    except NotFiniteError:
        check.problems.append("the result is not finite (NaN or infinity)")
    except OseDiffError as error:
        check.problems.append(str(error))
    except Exception as error:  # backends raise all kinds on untested hardware, and the bug report needs them
        check.problems.append(f"{type(error).__name__}: {' '.join(str(error).split())}")
    check.peak_ram_bytes = peak_ram()
    return check


def load_model(
    check: ModelCheck, name: str, device: str, precision: Precision, engine: Engine, report: Callable[[str], None]
) -> Upscaler:
    """Load a model for its own scale, and note in the check where it runs."""
    started = time.perf_counter()
    loaded = load_upscaler(name, device=device, precision=precision, engine=engine, report=report)
    check.scale = scale = loaded.options.scale
    model = loaded.for_factor(scale)
    check.load_s = round(time.perf_counter() - started, 3)
    check.identity = model.identity
    check.device = model.planner.device
    check.kernel = model.kernel
    check.provider = model.provider
    check.is_on_gpu = model.is_on_gpu
    return model


def run_model(check: ModelCheck, model: Upscaler) -> None:
    """Fill in the check step by step, so that it keeps what was found before an error."""
    scale = check.scale
    assert scale is not None
    count = 1 + CLIP_LATENTS * model.planner.frames_per_latent if isinstance(model, ClipUpscaler) else 1
    originals = pan_image(read_original(), count)
    sources = [degrade_image(original, scale) for original in originals]
    size = originals[0].shape[0], originals[0].shape[1]
    started = time.perf_counter()
    results = upscale_in_tiles(model, sources, size) if isinstance(model, ClipUpscaler) else model(sources, size)
    check.run_s = round(time.perf_counter() - started, 3)
    check.frames = len(results)
    check.peak_vram_bytes = peak_vram(model.planner.device)
    for original, source, result in zip(originals, sources, results, strict=True):
        check.images = {"before": resize_bicubic(source, *size), "after": result, "original": original}
        check.measures = measure_result(original, source, result)
        check.problems = list_problems(check.measures, scale)
        if check.problems:
            break


def upscale_in_tiles(model: ClipUpscaler, frames: list[ImageArray], size: Size) -> list[ImageArray]:
    """Upscale a clip in two tiles, or in more where memory is short."""
    planned = model.scheduler.workload_for(*size)
    model.scheduler.use_workload(*size, Workload(len(frames), min(planned.tile_px or TILE_PX, TILE_PX)))
    return model.upscale_clip(Clip(frames, size))


def is_check_quick(name: str) -> bool:
    """Return whether the check takes under a minute here: all but a large model on a CPU do. Raises OseDiffError."""
    choice = choose_model(name)
    return not choice.bundle.kind.is_large or choice.device != "cpu"


def write_images(check: ModelCheck, stem: str, folder: Path | None = None) -> dict[str, Path]:
    """Write the images as STEM-before.png and so on, by default into the cache. Raises OutputError."""
    folder = folder or platformdirs.user_cache_path("osediff", appauthor=False) / "checks"
    paths = {role: folder / f"{stem}-{role}.png" for role in check.images}
    for role, path in paths.items():
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise OutputError(f"{folder}: cannot be created: {error.strerror}") from error
        write_image(path, ImageFile(check.images[role]), overwrite=True)
    return paths
