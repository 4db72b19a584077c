"""Define the tables [data] and [data.shots] of a recipe: good images, and how they are degraded."""

from dataclasses import dataclass, field
from typing import Literal

from image_core.errors import RecipeError

SCALES = (1, 2, 4)
"""Of pairs, and of fine-tuning."""


@dataclass(frozen=True)
class ShotsConfig:
    """Define the shots that the compact network or a cascade learns from (train/data/shots).

    count: number of different shots; each takes 2 to 3 MB in `folder`, which is the user's cache if empty. A cascade
    also gets ten single images for each, together 7 MB.
    holdout: names of videos that are kept for validation. fonts: folder of TrueType fonts for drawn text.
    doubler: for a cascade, the compact model whose output it starts from. faces: for a cascade or damaged shots, a CSV
    file with the columns file, x, y and width of faces in `data.folder`, or a folder of portraits; some samples then
    show these.
    damaged: add noise, blur, halos, tape and old codecs, for a restoration network, of which at most 8,000 are on disk
    at once; or for a cascade, which then starts from the doubler's restoration network and has its controls.
    fragile: for the compact network, the share of samples from `count` further shots, with rain, dither and the like.
    sharpen: for a cascade, the amount of an unsharp mask on the ground truth, which adds no halos.
    unrestored: for a cascade, so many samples at the beginning start from their source, not the restored picture.
    """

    count: int = 0
    folder: str = ""
    holdout: tuple[str, ...] = ()
    fonts: str = ""
    seed: int = 0
    doubler: str = ""
    faces: str = ""
    damaged: bool = False
    fragile: float = 0.0
    sharpen: float = 0.0
    unrestored: int = 0


@dataclass(frozen=True)
class DataConfig:
    """Define where good images and videos are, and how they are degraded.

    folder: of images, with all below it. lists: text files with one image path a line. clips: folder of videos, with
    all below it. clip_share: share of the samples that come from a video, where images are given too.
    drawn: share of all samples that are procedurally generated drawings instead (train/data/drawings.py).
    frames: of a sample; 1 for images. More come from videos, and from images by a moving camera.
    holdout: the last so many images by name (videos, where there are no images) are kept out of training.
    crop_px: edge of a sample. turns: quarter turns beside the mirror. tones: vary them too, by `vary_colors`.
    mixture: probability of each degradation ("light", "medium", "heavy", "blurry", "video" for a medium one through
    a video encoder, "face" for that of the published face model, "clean" for none); they sum to one.
    codec: probability that a clip of the others goes through a real video encoder.
    most_bad: so many unreadable or too small files are named and passed over, one more ends the run. By default
    20; of pairs and for the model "finetune", half of the set.
    latent: for the lite model, a file with the block latent of the whole, where the folder is a part of the images;
    else it is measured on them. workers: loader processes; each keeps cache_mb of decoded images.
    enlarge: the filter that upscales a degraded training sample: "bicubic" as in inference, or "random", one of area,
    bilinear and bicubic as in the published code. whole: shrink each image to a shorter side of crop_px first.
    low: folder of the sources that belong to the good files, by name; they replace every simulated degradation.
    scale: of the sources that the model "finetune" simulates; pairs have their own.
    holdout_frames: for pairs and that model, the first held-out frame of a video and the end, by its name.
    reuse: for the same, how many samples are cut from each decoded image or clip.
    """

    folder: str = ""
    lists: tuple[str, ...] = ()
    clips: str = ""
    clip_share: float = 0.5
    drawn: float = 0.0
    frames: int = 1
    holdout: int = 20
    crop_px: int = 128
    turns: bool = False
    tones: bool = False
    mixture: dict[str, float] = field(default_factory=lambda: {"heavy": 1.0})
    codec: float = 1.0
    licence: str = ""
    latent: str = ""
    most_bad: int | None = None
    workers: int = 1
    cache_mb: int = 512
    shots: ShotsConfig = ShotsConfig()
    enlarge: Literal["bicubic", "random"] = "bicubic"
    whole: bool = False
    low: str = ""
    scale: int = 4
    holdout_frames: dict[str, tuple[int, int]] = field(default_factory=dict)
    reuse: int = 1

    def __post_init__(self) -> None:
        chances = {"clip_share": self.clip_share, "drawn": self.drawn, "codec": self.codec}
        chances["shots.fragile"] = self.shots.fragile
        chances |= {f"mixture.{preset}": chance for preset, chance in self.mixture.items()}
        for name, chance in chances.items():
            if not isinstance(chance, int | float) or not 0 <= chance <= 1:
                raise RecipeError(f"data.{name} is a probability, a number from 0 to 1; got {chance!r}")
        if abs(sum(self.mixture.values()) - 1) > 1e-6:
            raise RecipeError(f"data.mixture must sum to 1, got {sum(self.mixture.values()):g}")
        for name in ("frames", "reuse"):
            if getattr(self, name) < 1:
                raise RecipeError(f"data.{name} must be at least 1, got {getattr(self, name)}")
        if self.scale not in SCALES:
            raise RecipeError(f"data.scale must be 1, 2 or 4, got {self.scale}")
        for name, (first, end) in self.holdout_frames.items():
            if not 0 <= first < end:
                raise RecipeError(f"data.holdout_frames: expected 0 <= first < end for {name}, got {first} and {end}")
        if self.crop_px < 8 or self.crop_px % 8:
            raise RecipeError(f"data.crop_px must be a multiple of 8, the pixels of a latent; got {self.crop_px}")
        for name in ("holdout", "most_bad", "workers", "cache_mb"):
            if (getattr(self, name) or 0) < 0:
                raise RecipeError(f"data.{name} must not be negative, got {getattr(self, name)}")
