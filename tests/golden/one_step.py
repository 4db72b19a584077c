"""Run each one-step model, and a training step with VSD, on tiny seeded weights.

Every weight and input is drawn by its name from NumPy's RandomState, whose stream is frozen. So neither a library's
initialisers nor the order of its parameters matter.
"""

import re
from pathlib import Path

import numpy as np
import torch
from safetensors.torch import load_file, save_file
from torch import Tensor

from image_core.device.memory import Workload
from image_core.images import resize_bicubic, to_tensor
from image_core.models.importers import adcsr, pisa_sr
from image_core.models.importers.osediff import Ingredients, import_official
from image_core.models.load_generator import load_generator
from image_core.options.upscale import UpscaleOptions
from image_core.prompts.embedding import Prompts
from image_core.step import Conditioning
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.clips import Clip
from image_core.upscalers.interface import Request
from image_core.upscalers.seedvr2 import read_frames
from tests.support.colors import adain, wavelet
from tests.support.published_files import draw_tensor, write_adcsr, write_pisa_sr
from tests.support.seedvr2_files import draw_normal, write_seedvr2
from tests.support.tiny_models import official_checkpoint, write_base
from tests.support.train_recipes import tiny_sd21
from train.batch import Batch
from train.networks.adapters import merge_adapters
from train.stage import build_stage
from train.state import trainable

CPU = torch.device("cpu")
PROMPT = "a cat, sharp"
OTHER_RANK = 2
"""Of one set of adapters in each model: a scale that ignores the rank is right at the default rank."""


def draw_image(name: str, height: int, width: int) -> np.ndarray:
    return (128 + 40 * draw_normal(name, (height, width, 3))).clamp(0, 255).byte().numpy()


def draw_weight(key: str, shape) -> Tensor:
    name = key.removeprefix("text_model.")  # only some versions of transformers write it
    # a faint last layer keeps the image off the clamp, where the last bit would switch a pixel's gradient on or off
    is_faint = re.search(r"\.lora_|^decoder\.conv_out\.", name)
    return draw_tensor(name, tuple(shape)) * (0.25 if is_faint else 1)


def redraw_weights(tensors: dict[str, Tensor]) -> dict[str, Tensor]:
    return {key: draw_weight(key, one.shape) if one.is_floating_point() else one for key, one in tensors.items()}


def write_seeded_base(folder: Path) -> Path:
    for file in write_base(folder).rglob("*.safetensors"):
        save_file(redraw_weights(load_file(file)), file, {"format": "pt"})
    return folder


def save_seeded_checkpoint(content: dict, path: Path) -> Path:
    states = {key: redraw_weights(value) for key, value in content.items() if key.startswith("state_dict")}
    torch.save(content | states, path)
    return path


def write_osediff(base: Path, folder: Path) -> Path:
    return save_seeded_checkpoint(official_checkpoint(base, rank_vae=OTHER_RANK), folder / "osediff.pkl")


def load(bundle, options: UpscaleOptions):
    return load_upscaler(str(bundle.path), options, device="cpu", precision="fp32", engine="torch")


def upscale_image(upscaler) -> Tensor:
    """Return the result in 16 bits, whose rounding is below the tolerance."""
    [result] = upscaler.predict([Request(draw_image("source", 16, 16), deep=True)])
    return to_tensor([result.image])


@torch.no_grad()
def run_osediff(base: Path, folder: Path) -> dict[str, Tensor]:
    weights = write_osediff(base, folder)
    bundle = import_official(base, weights, folder / "adapters", merge=False)
    merged = import_official(base, weights, folder / "merged", merge=True)
    generator = load_generator(merged)
    prompts = Prompts(bundle)
    embedding = prompts(PROMPT)
    image = to_tensor([draw_image("image", 32, 48)])
    latent = generator.encode(image)
    guided = Conditioning(embedding, strength=0.6, negative=prompts(""), guidance=3)
    return {
        "embedding": embedding,
        "latent": latent,
        "drawn latent": generator.encode_draw(image, draw_normal("posterior", latent.shape)),
        "clean latent": generator.denoise(latent, embedding),
        "guided latent": generator.restore_latent(latent, guided),
        "image": generator(image, embedding),
        "upscaled, adapters merged on load": upscale_image(load(bundle, UpscaleOptions(lora_scale=0.5))),
    }


@torch.no_grad()
def run_pisa_sr(base: Path, folder: Path) -> dict[str, Tensor]:
    weights = write_pisa_sr(base, folder / "pisa_sr.pkl", OTHER_RANK)
    save_seeded_checkpoint(torch.load(weights, weights_only=True), weights)
    bundle = pisa_sr.make_bundle(Ingredients(base, weights), folder / "pisa-sr")
    upscaler = load(bundle, UpscaleOptions())
    generator = upscaler.generator
    embedding = Prompts(bundle)(None)
    latent = generator.encode(to_tensor([draw_image("image", 32, 48)]))
    return {
        "clean latent": generator.restore_latent(latent, Conditioning(embedding)),
        "weighted latent": generator.restore_latent(latent, Conditioning(embedding, strength=0.4, fidelity=0.8)),
        "upscaled": upscale_image(upscaler),
    }


@torch.no_grad()
def run_adcsr(_: Path, folder: Path) -> dict[str, Tensor]:
    upscaler = load(adcsr.make_bundle(*write_adcsr(folder), folder / "adcsr"), UpscaleOptions())
    return {"image": upscaler.network(to_tensor([draw_image("image", 16, 32)])), "upscaled": upscale_image(upscaler)}


@torch.no_grad()
def run_seedvr2(_: Path, folder: Path) -> dict[str, Tensor]:
    upscaler = load(write_seedvr2(folder / "seedvr2"), UpscaleOptions())
    whole = Workload(5, None)
    frames = [draw_image(f"frame {number}", 8, 16) for number in range(5)]
    latent = upscaler.encode(read_frames(Clip(frames, (16, 32))), whole)
    clean = upscaler.denoise(latent, draw_normal("noise", latent.shape))
    large = draw_normal("large latent", (3, 16, 44, 60))  # of several windows in every direction
    return {
        "latent": latent,
        "clean latent": clean,
        "frames": upscaler.decode(clean, whole),
        "clean latent, in windows": upscaler.denoise(large, draw_normal("large noise", large.shape)),
    }


class NamedDraws:
    """Stand in for `ItemRandom`, whose numbers are torch's, in a batch of two."""

    def normal(self, purpose, shape):
        return draw_normal(purpose, (2, *shape))

    def integers(self, _purpose, low, high):
        return torch.tensor([low + (high - low) // 10, high - (high - low) // 4])


def draw_batch(side: int) -> Batch:
    low, high = (to_tensor([draw_image(f"{name} {item}", side, side) for item in range(2)]) for name in ("low", "high"))
    return Batch(low, high, [PROMPT, ""], 1, NamedDraws(), 0)


def collect_gradients(module: torch.nn.Module) -> Tensor:
    return torch.cat([weight.grad.flatten() for _, weight in sorted(trainable(module).items())])


def run_vsd(base: Path, folder: Path) -> dict[str, Tensor]:
    """Take the generator's and the critic's turn as a recipe builds them, so that its weights count too."""
    start = write_osediff(base, folder)
    recipe = tiny_sd21(base, folder, folder, "vsd.weight=0.7", f"start.generator={start.as_posix()!r}")
    stage = build_stage(recipe, CPU)
    generator = stage.modules["generator"]
    critic = stage.modules["critic"]
    critic.load_state_dict(redraw_weights(trainable(critic)), strict=False)
    batch = draw_batch(32)

    losses = stage.losses("generator", batch)
    sum(losses.values()).backward()
    losses |= stage.losses("critic", batch)
    losses["critic"].backward()
    exported = merge_adapters(generator.generator.unet.state_dict())
    return {f"{name} loss": loss for name, loss in losses.items()} | {
        "clean latent": batch.made_latent,
        "generator's gradient": collect_gradients(generator),
        "critic's gradient": collect_gradients(critic),
        "weight, merged on export": exported["conv_in.weight"],
    }


def run_image_functions(_base: Path, _folder: Path) -> dict[str, Tensor]:
    image = draw_image("image", 32, 48)
    pair = to_tensor([image]), to_tensor([draw_image("reference", 32, 48) // 2])
    return {"adain": adain(*pair), "wavelet": wavelet(*pair), "bicubic": to_tensor([resize_bicubic(image, 128, 192)])}


CASES = {
    "osediff": run_osediff,
    "pisa-sr": run_pisa_sr,
    "adcsr": run_adcsr,
    "seedvr2": run_seedvr2,
    "vsd": run_vsd,
    "image functions": run_image_functions,
}
"""Each takes the seeded base and an empty folder."""

VALUES = Path(__file__).with_suffix(".json")


def summarize(tensor: Tensor) -> list[float]:
    """Return the root mean square, and six seeded projections of about that size. Each reads every element."""
    flat = tensor.detach().double().flatten()
    directions = draw_normal("directions", (6, len(flat))).double() / len(flat) ** 0.5
    return [float(f"{value:.7g}") for value in (flat.square().mean().sqrt(), *(directions @ flat))]
