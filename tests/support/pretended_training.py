"""Train a tiny generator on a pretended GPU, and print the lines at which two middle steps upload or wait.

python -m tests.support.pretended_training IMAGES RUN
"""

import json
import sys
from pathlib import Path
from unittest.mock import patch

from tests.support import pretended

pretended.install("cuda")  # before the project is imported

import torch  # noqa: E402

from tests.support.train_recipes import tiny  # noqa: E402
from train.loop import run  # noqa: E402

SETTINGS = (
    "loop.device=auto", "loop.precision=bf16", "loop.optimizer=muon", "loop.ema=0.9", "loop.log_every=4",
    "loop.checkpoint_every=4", "loss.adversarial=0.1", "lite.attention=false",
)  # fmt: skip


def main() -> None:
    images, out = map(Path, sys.argv[1:])
    recipe = tiny(out.parent, images, *SETTINGS)
    counts = {}
    with (
        patch("image_core.device.choice.may_have_gpu", lambda: True),
        # torch's clipping asks for the device in C++, where the pretence does not hold
        patch("accelerate.Accelerator.clip_grad_norm_", lambda *_: torch.zeros((), device="cuda")),
    ):
        run(recipe, out, lambda _: None, activity=lambda text: counts.setdefault(text, pretended.COUNTS.copy()))
    sys.stdout.write(json.dumps(list(counts["step 4 of 4"] - counts["step 2 of 4"])) + "\n")


if __name__ == "__main__":
    main()
