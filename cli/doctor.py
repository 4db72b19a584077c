"""Define the command `osediff-video doctor`."""

import sys
from fractions import Fraction

from cli.help import command
from cli.printing import say, write


@command()
def doctor() -> None:
    """Check this installation and machine: libraries, devices, encoders, models."""
    import platform
    import shutil

    from image_core.device.installation import WITH_TORCH, complaint, import_problem, is_small, record

    for name in ("osediff-video", "torch", "torchvision", "diffusers", "av", "opencv-python-headless"):
        absent = "left out (small installation)" if name in WITH_TORCH and is_small() else "missing"
        write(f"{name:24} {record(name)['Version'] or absent}")
    write(f"{'python':24} {platform.python_version()} on {platform.platform()}")
    said = complaint()
    problems = [said] if said else list(filter(None, map(import_problem, ("cv2", "torch"))))

    import av  # only now: what is said above may be why it fails
    import psutil

    from image_core.device.choice import may_have_gpu, processor_features
    from image_core.device.free_memory import free_ram
    from image_core.device.processor import cores

    write(f"{'ffmpeg':24} libavcodec {'.'.join(map(str, av.library_versions['libavcodec']))}")
    memory = psutil.virtual_memory()
    write(f"{'memory':24} {free_ram() / 1e9:.1f} of {memory.total / 1e9:.1f} GB free")
    write(f"{'disk here':24} {shutil.disk_usage('.').free / 1e9:.1f} GB free")
    present = processor_features()
    features = " ".join(name for name in FEATURES if name in present)
    write(f"{'cpu':24} {cores()} cores, {features or platform.machine()}")
    found = gpus() if may_have_gpu() or not (is_small() or problems) else {}
    for name, facts in (found or {"gpu": "none that torch can use"}).items():
        write(f"{name:24} {facts}")
    check_vulkan()
    encoders = [name for name in ENCODERS if is_encoder(name)]
    write(f"{'encoders':24} {' '.join(encoders)}")
    if "libx264" not in encoders:
        problems.append("libx264 is missing from this build of av")
    problems += check_models()
    for problem in problems:
        say(f"PROBLEM: {problem}")
    sys.exit(1 if problems else 0)


ENCODERS = (
    "libx264", "libx265", "libsvtav1", "libvpx-vp9", "prores_ks", "ffv1", "qtrle", "png", "h264_nvenc", "hevc_nvenc",
    "av1_nvenc", "h264_qsv", "hevc_qsv", "av1_qsv", "h264_videotoolbox", "hevc_videotoolbox", "h264_amf",
    "hevc_amf", "av1_amf",
)  # fmt: skip
FEATURES = ("avx2", "avx512f", "avx512_vnni", "avx512_bf16", "amx_bf16", "amx_int8")
"""Of a processor: what the speed of a model hangs on."""

HARDWARE = ("nvenc", "qsv", "amf", "videotoolbox")


def check_vulkan() -> None:
    """Try the drivers again, and print the GPU or their failure. That is no problem of the installation."""
    from image_core.engines.vulkan.gpus import find_driver_failure, find_gpu, free_vram
    from image_core.engines.vulkan.probe import forget_probe

    forget_probe()
    if failure := find_driver_failure():
        write(
            f"{'vulkan':24} {failure} when it was started, so Vulkan is not used. Update the drivers of all GPUs, "
            "integrated ones too, or select a working one with VK_DRIVER_FILES. They are tried again after an update "
            "or a restart, and by this command. --device cpu skips them."
        )
    elif card := find_gpu():
        write(f"{'vulkan':24} {card.name}, {card.kind}, {free_vram(card) / 1e9:.1f} GB free")


def check_models() -> list[str]:
    """Print the state of each installed model and what `--model auto` runs. Returns the problems."""
    from cli.gpu_advice import describe_hardware
    from image_core.bundle import read_bundle, verify_bundle
    from image_core.errors import OseDiffError
    from image_core.models.catalogue import installed, is_runnable
    from image_core.options.upscale import UpscaleOptions
    from image_core.upscalers.choice import choose_model, model_for_factor

    problems = []
    for name, folder in installed().items():
        try:
            verify_bundle(bundle := read_bundle(folder))
            write(f"{'model ' + name:24} {'OK' if is_runnable(bundle) else 'needs torch'}, {folder}")
        except OseDiffError as error:
            problems.append(str(error))
    try:
        large, small = (model_for_factor("auto", factor, UpscaleOptions()) for factor in (4, 2))
        write(f"{'--model auto':24} {choose_model(large)}")
        if small != large:
            write(f"{'--model auto, up to x3':24} {choose_model(small)}")
        write(f"{'computes on':24} {describe_hardware()}")
    except OseDiffError as error:
        problems.append(str(error))
    return problems


def gpus() -> dict[str, str]:
    """Return name -> facts of every GPU that torch can use."""
    import torch

    from image_core.device.choice import choose_device_name, find_best_device
    from image_core.errors import ModelNotFoundError

    facts = {} if torch.version.hip is None else {"rocm": f"{torch.version.hip}, under the names of CUDA"}
    for number in range(torch.cuda.device_count() if torch.cuda.is_available() else 0):
        card = torch.cuda.get_device_properties(number)
        facts[f"cuda:{number}"] = f"{card.name}, {card.total_memory / 1e9:.0f} GB"
        try:
            choose_device_name(f"cuda:{number}")
        except ModelNotFoundError as error:
            facts[f"cuda:{number}"] += f"; {error}"
    if torch.backends.mps.is_available():
        facts["mps"] = f"{torch.mps.recommended_max_memory() / 1e9:.0f} GB of it for the GPU"
    if torch.xpu.is_available():
        advice = "" if find_best_device().startswith("xpu") else "; use it with --device xpu"
        facts["xpu"] = torch.xpu.get_device_name() + advice
    return facts


def is_encoder(name: str) -> bool:
    """Return whether an encoder can be used here.

    Hardware encoders are built in everywhere and open on few machines.
    """
    import av

    if not name.endswith(HARDWARE):
        return name in av.codecs_available
    try:
        context = av.CodecContext.create(name, "w")
        context.width, context.height, context.time_base = 640, 480, Fraction(1, 25)  # type: ignore[attr-defined]
        formats = context.codec.video_formats or []
        context.pix_fmt = formats[0].name if formats else "yuv420p"  # type: ignore[attr-defined]
        context.open()
    except av.FFmpegError, ValueError:
        return False
    return True
