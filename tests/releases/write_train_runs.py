"""Write two tiny `train` runs of 0.13.0, the only release with `lite-adversarial`: run it in a checkout of that.

    git worktree add --detach OLD v0.13.0 && cd OLD && python HERE/write_train_runs.py HERE/0.13.0

train.tar.xz holds images/, the finished runs/lite-adversarial, a part of what that exports in exported/, and
runs/lite-one-stage, which stopped after the first of two steps.
"""

import contextlib
import sys
import tarfile
import tempfile
from pathlib import Path
from unittest.mock import patch

sys.path.insert(0, "")
from cli.main import cli
from tests.support.train_recipes import write_images

SMALLEST = (
    "lite={latent_channels=4,encoder_width=4,encoder_blocks=0,decoder_width=4,decoder_blocks=1,widths=[8,8]}",
    "start.generator=", "data.folder=images", "data.holdout=1", "data.crop_px=48", "data.workers=0", "loop.steps=2",
    "loop.batch=2", "loop.warmup_steps=0", "loop.validate_every=0", "loop.sample_every=0", "loop.precision=float32",
    "loop.device=cpu",
)  # fmt: skip
SETTINGS = {
    "lite-adversarial": (
        *SMALLEST, "data.frames=2", "data.ring=4", "data.reuse=2", "loss.lpips_network=st-alex",
        "loss.adversarial=0.03", "loop.decay_from_step=1",
    ),
    "lite-one-stage": (*SMALLEST, "lite.attention=false", "loss={}", "data.mixture={light=1.0}"),
}  # fmt: skip
KEPT = ("images/*", "runs/*/*.pt", "exported/bundle.json", "exported/autoencoder.*", "exported/unet.*")


def build_command(recipe: str) -> list[str]:
    return ["train", recipe, *(f"--set={setting}" for setting in SETTINGS[recipe])]


if __name__ == "__main__":
    out = Path(sys.argv[1]).absolute()
    with (
        tempfile.TemporaryDirectory() as folder,
        patch("train.losses.adversary.PIXEL_WIDTHS", (4, 4)),
        patch("train.losses.adversary.HEAD_WIDTH", 1),
        contextlib.chdir(folder),
    ):
        write_images(Path("images"), count=2, size=64)
        cli.main([*build_command("lite-adversarial"), "--export", "exported"], standalone_mode=False)
        cli.main([*build_command("lite-one-stage"), "--minutes", "1e-9"], standalone_mode=False)
        with tarfile.open(out / "train.tar.xz", "w:xz") as archive:
            for pattern in KEPT:
                for file in sorted(Path().glob(pattern)):
                    archive.add(file)
