"""Define OSEDiff's one step, with strength, guidance and the latent blend. Imports no torch.

Inference on every engine and training call this module. Its arithmetic holds for tensors, (B, C, h, w), and for the
kernel's NumPy arrays, (B, h, w, C). OSEDiff, https://arxiv.org/abs/2406.08177; see docs/method.md.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

type Array = Any
"""A tensor or a NumPy array."""

Transform = Callable[[Array], Array]
Tiling = Callable[[Transform, Array], Array]
"""Applies a function to an array, in tiles if the engine needs them."""

EPSILON = "epsilon"
RESIDUAL = "residual"


@dataclass(frozen=True)
class Conditioning:
    """Hold what steers the step.

    embedding: of the prompt, (B or 1, L, D); None for a UNet that reads no text.
    strength: a number, or a map with one channel at the latent's size. 0 skips the step.
    negative: the embedding that guidance steers away from; None turns guidance off.
    guidance: the scale of classifier-free guidance.
    fidelity: the weight of the restoration, for a model that separates it from generated detail.
    """

    embedding: Array = None
    strength: Array = 1.0
    negative: Array = None
    guidance: float = 1.0
    fidelity: float = 1.0


def predict_clean(noisy: Array, noise: Array, alpha_bar: float) -> Array:
    """Undo the whole noising process in one step. Raises ValueError when the shapes differ.

    alpha_bar: in (0, 1], the share of signal power that is left at the timestep.
    """
    if noisy.shape != noise.shape:
        raise ValueError(f"noisy and noise must match, got {tuple(noisy.shape)} and {tuple(noise.shape)}")
    return (noisy - (1 - alpha_bar) ** 0.5 * noise) / alpha_bar**0.5


def apply_whole(function: Transform, values: Array) -> Array:
    return function(values)


class OneStep:
    """Restore a latent with one UNet call. An engine's subclass supplies the networks, and no equation.

    alpha_bar: the share of signal power at the timestep at which the input is taken to be.
    prediction: what the UNet predicts, `EPSILON` or a `RESIDUAL` to subtract.
    """

    alpha_bar: float
    prediction = EPSILON

    encode: Callable[..., Array]
    """From an upsampled image in [-1, 1] to its latent."""
    predict_noise: Callable[..., Array]
    """From a latent and an embedding to the UNet's output in float32."""

    @property
    def encodes_noisy(self) -> bool:
        """Return whether the encoder scales its latents by sqrt(alpha_bar), as the noising process does."""
        return False

    def restore_latent(self, latent: Array, conditioning: Conditioning, tiling: Tiling = apply_whole) -> Array:
        """Return the clean latent in float32: the step, with guidance and strength."""

        def denoise(tile: Array) -> Array:
            if conditioning.negative is None:
                return self.denoise(tile, conditioning.embedding)
            return self.denoise_guided(tile, conditioning.embedding, conditioning.negative, conditioning.guidance)

        if is_constant(conditioning.strength, 0):
            return self.as_clean(latent)
        clean = tiling(denoise, latent)
        if is_constant(conditioning.strength, 1):
            return clean
        return lerp(self.as_clean(latent), clean, conditioning.strength)

    def denoise(self, latent: Array, embedding: Array) -> Array:
        """Take the step as the paper does."""
        return self.remove_noise(latent, self.predict_noise(latent, embedding))

    def denoise_guided(self, latent: Array, embedding: Array, negative: Array, guidance: float) -> Array:
        """Take the step with classifier-free guidance, https://arxiv.org/abs/2207.12598."""
        away, towards = self.predict_noise_pair(latent, negative, embedding)
        return self.remove_noise(latent, away + guidance * (towards - away))

    def predict_noise_pair(self, latent: Array, first: Array, second: Array) -> tuple[Array, ...]:
        """Return the UNet's outputs for two embeddings. An engine may batch them."""
        return self.predict_noise(latent, first), self.predict_noise(latent, second)

    def remove_noise(self, latent: Array, noise: Array) -> Array:
        """Return the clean latent for the UNet's output."""
        latent = to_float32(latent)  # at timestep 999 the step multiplies rounding errors by 14.65
        if self.prediction == RESIDUAL:
            return latent - noise
        return predict_clean(latent, noise, self.alpha_bar)

    def as_clean(self, latent: Array) -> Array:
        """Bring the encoder's latent to the scale that the decoder reads, without the step."""
        latent = to_float32(latent)
        return latent / self.alpha_bar**0.5 if self.encodes_noisy else latent

    def encode_clean(self, image: Array) -> Array:
        """Return the clean latent of an image that needs no restoration."""
        return self.as_clean(self.encode(image))

    def blend_latent(
        self, latent: Array, start: Array, warped: Array, confidence: Array, weight: Array, tiling: Tiling = apply_whole
    ) -> Array:
        """Mix the previous frame into a clean latent, after Upscale-A-Video, https://arxiv.org/abs/2312.06640.

        start: this frame's upsampled input.
        warped: the previous result, warped onto this frame. Warping its latent would blur: a position is 8 px wide.
        confidence: of the optical flow, for each pixel.
        weight: the temporal strength times the mean confidence, for each latent position.
        """
        reliable = lerp(start, warped, confidence)  # the encoder must not see what a wrong flow has moved
        return lerp(latent, tiling(self.encode_clean, reliable), weight)


def lerp(start: Array, end: Array, weight: Array) -> Array:
    """Interpolate linearly; a tensor does that in one pass."""
    if hasattr(start, "lerp"):
        return start.lerp(end, weight)
    return start + weight * (end - start)


def to_float32(values: Array) -> Array:
    """Cast a tensor; the kernel's arrays are float32 already."""
    return values.float() if hasattr(values, "float") else values


def is_constant(strength: Array, value: float) -> bool:
    """Return whether a strength is this number, and not a map."""
    return isinstance(strength, int | float) and strength == value
