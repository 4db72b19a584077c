"""Define the tables [lite], [sd21], [lora] and [start] of a recipe: what is trained, and where it starts."""

from dataclasses import dataclass, field

from image_core.errors import RecipeError
from image_core.options.controls import Controls


@dataclass(frozen=True)
class LiteShape:
    """Define the shape of the embedded model: its autoencoder, its UNet and its one timestep.

    widths: UNet channels by depth. prompt_width: of the one stored text embedding.
    attention: False is the convolutional UNet, which a cascade always has.
    skip_px: the side of the decoder's cells. At 2 it costs four times as much a layer, but on a start that was doubled
    it treats all pixels of that start alike, so it learns contours much sooner.
    """

    latent_channels: int = 32
    encoder_width: int = 64
    encoder_blocks: int = 2
    decoder_width: int = 64
    decoder_blocks: int = 6
    widths: tuple[int, ...] = (64, 96, 128)
    prompt_width: int = 32
    timestep: int = 280
    attention: bool = True
    skip_px: int = 4

    def __post_init__(self) -> None:
        if self.skip_px not in (2, 4, 8):
            raise RecipeError(f"lite.skip_px is {self.skip_px}, expected 2, 4 or 8")


@dataclass(frozen=True)
class Sd21Config:
    """Define the full model.

    draw_latent: train on draws from the posterior of the encoder, as published; False trains on its mode, which
    is what runs. gradient_checkpointing: compute activations twice instead of keeping them.
    tagger: RAM's weights (ram_swin_large_14m.pth) or their folder, to tag every crop; "none" for caption files only.
    If empty, files without a caption are tagged by the RAM in the working folder or among the downloads, if any.
    """

    base: str = ""
    draw_latent: bool = True
    gradient_checkpointing: bool = False
    tagger: str = ""


@dataclass(frozen=True)
class LoraConfig:
    """Define the low-rank adapters. Alpha is 8, as in the published code, so their scale is 8 / rank.

    rank: of the generator's and the critic's adapters. Adapters that `start.generator` brings keep their own rank.
    freeze_base: train the lite model as the paper trains sd21. Only the UNet's first layer, and adapters on the encoder
    and the UNet, learn.
    """

    rank: int = 4
    freeze_base: bool = False

    def __post_init__(self) -> None:
        if self.rank < 1:
            raise RecipeError(f"lora.rank must be at least 1, got {self.rank}")


@dataclass(frozen=True)
class StartConfig:
    """Name the weights to start from besides the base.

    generator: what is trained on: a training run (folder or checkpoint), for lite and compact also a bundle (name or
    folder), for sd21 also weights in the published layout (osediff.pkl). prior: run of the stage "prior", for the lite
    model: the frozen base of VSD, and where the UNet starts unless `generator` brings a trained one.
    controls: for the model "finetune", the restoration controls that are folded into the bundle's restoration network;
    without any, its network for clean sources is trained.
    """

    generator: str = ""
    prior: str = ""
    controls: dict[str, float] = field(default_factory=dict)

    def __post_init__(self) -> None:
        for name, amount in self.controls.items():
            if name not in Controls._fields or not 0 <= amount <= 1:
                expected = f"{', '.join(Controls._fields)}, each from 0 to 1"
                raise RecipeError(f"start.controls: expected {expected}; got {name} = {amount:g}")
