"""List the kinds of model, and what follows from each. Standard library only."""

from dataclasses import dataclass
from typing import Literal

from image_core.options.controls import Controls
from image_core.options.upscale import MAX_STRENGTH

CONTROLS = Controls._fields
"""The restoration controls that a bundle may offer."""


@dataclass(frozen=True)
class Kind:
    """Describe what all models of one kind share.

    module: its `load(spec)` returns the `Upscaler`. autoencoder: the value of that key in `bundle.json`.
    networks: each is NAME.json and NAME.safetensors. frozen: those that training and mixing leave alone.
    is_diffusion: it has a latent and a prompt. is_large: it generates texture, and needs a GPU to be practical.
    has_backends: the kernel and Vulkan run all of it. needs_torch: some of its models do on a CPU too.
    precision: the default of its bundles. is_folder: False for a single file without a `bundle.json`.
    guarded: the fidelity guard is on by default.
    has_fidelity: it weighs its restoration apart from its detail, by `--fidelity`.
    reads_clips: its upscaler is a `ClipUpscaler`.
    prefers_bf16: its makers run it in bf16, and so does `--precision auto` where that is native; not its autoencoder.
    max_strength: the highest `--strength`, from 1 to 2; None is 2 with `has_fidelity`, else 1.
    """

    module: str
    autoencoder: str
    networks: tuple[str, ...]
    frozen: tuple[str, ...] = ()
    is_diffusion: bool = False
    is_large: bool = False
    has_backends: bool = False
    needs_torch: bool = True
    precision: Literal["half", "fp32"] = "half"
    is_folder: bool = True
    guarded: bool = False
    has_fidelity: bool = False
    reads_clips: bool = False
    max_strength: float | None = None
    prefers_bf16: bool = False

    @property
    def strength_limit(self) -> float:
        return self.max_strength or (MAX_STRENGTH if self.has_fidelity else 1.0)

    @property
    def files(self) -> list[str]:
        """Return the files that every bundle of this kind has."""
        files = [f"{name}.{suffix}" for name in self.networks for suffix in ("json", "safetensors")]
        return [*files, "prompts.safetensors"] if self.is_diffusion else files


COMPACT, LITE, CASCADE, STABLE_DIFFUSION, COMMUNITY = "compact", "lite", "cascade", "stable-diffusion", "community"
PULLED, ONNX = "community-bundle", "onnx"
DUAL_LORA = "dual-lora"
DISTILLED = "distilled"
SEEDVR2 = "seedvr2"
ONE_STEP, GENERATOR = "image_core.upscalers.load_one_step", ("unet", "autoencoder")

KINDS = {
    COMPACT: Kind(
        "image_core.upscalers.compact", "compact", ("network",), has_backends=True, needs_torch=False, precision="fp32",
        guarded=True,
    ),
    LITE: Kind(ONE_STEP, "lite", GENERATOR, is_diffusion=True, has_backends=True),
    CASCADE: Kind(
        ONE_STEP, "lite", (*GENERATOR, "network"), ("network", "restoration"),
        is_diffusion=True, has_backends=True, guarded=True,
    ),
    STABLE_DIFFUSION: Kind(ONE_STEP, "kl", GENERATOR, is_diffusion=True, is_large=True),
    COMMUNITY: Kind("image_core.upscalers.community", "none", (), is_folder=False),
    PULLED: Kind("image_core.upscalers.community", "none", ("model",)),
    ONNX: Kind("image_core.upscalers.community", "none", (), precision="fp32", is_folder=False),
    DUAL_LORA: Kind(ONE_STEP, "kl", GENERATOR, is_diffusion=True, is_large=True, has_fidelity=True),
    DISTILLED: Kind("image_core.upscalers.adcsr", "none", ("model",), is_large=True),
    SEEDVR2: Kind(
        "image_core.upscalers.seedvr2", "causal", ("transformer", "autoencoder"), is_large=True,
        reads_clips=True, prefers_bf16=True,
    ),
}  # fmt: skip
