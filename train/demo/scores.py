"""Score the demo's generators on held-out drawings, beside the control that VSD has to beat: plain sharpening."""

from itertools import product
from pathlib import Path
from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn import functional as F
from torchvision.transforms.functional import gaussian_blur

from image_core.bundle import read_bundle
from image_core.models.load_generator import load_generator
from image_core.prompts.embedding import Prompts
from train.data.samples import Sample

PATCH_PX = 6
DIRECTIONS = 64
PATCH_STRIDE = 7  # of the flattened positions; coprime with the VAE's 8, so every place in a block is seen
UNSHARP_SIGMAS = (0.7, 1.0, 1.5, 2.0, 3.0)
UNSHARP_AMOUNTS = (0.2, 0.3, 0.4, 0.5, 0.6, 0.8, 1.2, 2.0)

Images = list[Tensor]  # each (3, H, W) in [-1, 1]


class ImageScores(NamedTuple):
    """Hold the scores of a set of images.

    sharpness: RMS gradient, 1 for the ground truth; noise and halos raise it too.
    distance: between the distributions of small patches, 0 for the ground truth.
    """

    psnr: float
    sharpness: float
    distance: float


class GroundTruth:
    """Compare sets of images with their ground truth."""

    def __init__(self, images: Images) -> None:
        self.images = images
        self.patches = project_patches(images)

    def score(self, images: Images) -> ImageScores:
        errors = torch.stack([F.mse_loss(*pair) for pair in zip(images, self.images, strict=True)])
        psnr = float(10 * torch.log10(4 / errors.mean()))
        sharpness = measure_sharpness(images) / max(measure_sharpness(self.images), 1e-9)
        return ImageScores(psnr, sharpness, self.measure_distance(images))

    def measure_distance(self, images: Images) -> float:
        """Return the sliced Wasserstein distance of the patches."""
        return float((project_patches(images) - self.patches).abs().mean())

    def find_best_unsharp(self, images: Images) -> tuple[float, float]:
        """Return the sigma and amount that lower the distance most. Choosing on these images favours the control."""
        masks = product(UNSHARP_SIGMAS, UNSHARP_AMOUNTS)
        return min(masks, key=lambda mask: self.measure_distance(unsharp(images, *mask)))


def project_patches(images: Images) -> Tensor:
    """Return the sorted projections of patches, without their means, on fixed random directions, (DIRECTIONS, N)."""
    directions = torch.randn(DIRECTIONS, 3, PATCH_PX, PATCH_PX, generator=torch.Generator().manual_seed(0))
    directions -= directions.mean((2, 3), keepdim=True)
    projections = torch.cat([F.conv2d(image, directions).flatten(1)[:, ::PATCH_STRIDE] for image in images], 1)
    projections.numpy().sort()  # in place, and many times faster than torch
    return projections


def measure_sharpness(images: Images) -> float:
    return float(torch.stack([image.diff(dim=2).square().mean() for image in images]).mean().sqrt())


def unsharp(images: Images, sigma: float, amount: float) -> Images:
    side = 2 * round(2 * sigma) + 1
    return [(image + amount * (image - gaussian_blur(image, side, sigma))).clamp(-1, 1) for image in images]


@torch.no_grad()
def restore_images(model: Path, samples: list[Sample[str]]) -> Images:
    """Run an imported model on each sample's input, with its caption as the prompt."""
    bundle = read_bundle(model)
    generator = load_generator(bundle)
    prompts = Prompts(bundle)
    return [generator(sample.low[None], prompts(sample.caption))[0] for sample in samples]
