"""Write an unfinished `finetune` run of each bundled model: run it in a checkout of a release.

    git worktree add --detach OLD v0.10.0 && cd OLD && python HERE/write_finetune_runs.py HERE/0.10.0/finetune

MODEL.tar.xz holds the material and mine.training, which was interrupted after the first of three steps.
The large tensors are replaced by values that compress well; see README.md.
"""

import contextlib
import sys
import tarfile
import tempfile
from pathlib import Path
from unittest.mock import patch

import numpy as np
import torch

sys.path.insert(0, "")
from tests.support.pairs import draw_picture, reduce_picture, save_picture, to_bytes
from tests.support.tiny_compact import write_clip
from train.finetune import finetune

STEPS = 3
RUNS = {
    "lite": {"high": "high"},
    "lite-faithful": {"high": "high", "low": "x4"},
    "lite-x2": {"high": "high", "low": "x2"},
    "lite-x2-faithful": {"high": "high"},
    "lite-x2-fast": {"high": "high", "low": "x2"},
    "lite-x2-small": {"high": "clip.mkv"},
}
"""The material of each model: pairs, images with simulated sources, or a video."""

PATTERN = torch.linspace(-0.01, 0.01, 251)[torch.arange(251) * 97 % 251]


def write_material() -> None:
    for number in range(2):
        picture = draw_picture(number, 64, 64)
        save_picture(Path(f"high/{number}.png"), picture)
        for scale in (2, 4):
            save_picture(Path(f"x{scale}/{number}.png"), reduce_picture(picture, scale))
    frames = [to_bytes(np.roll(draw_picture(number // 14, 32, 32), number, 1)) for number in range(42)]
    write_clip(Path("clip.mkv"), frames, codec="libx264")


def write_run(model: str) -> None:
    def interrupt(values: dict[str, float]) -> None:
        if values["step"] == 2:
            raise KeyboardInterrupt

    with patch("train.finetune.api.FineTuning.fit_steps", return_value=STEPS), contextlib.suppress(KeyboardInterrupt):
        finetune(output="mine", model=model, progress=interrupt, **RUNS[model])


def simplify_checkpoint(path: Path) -> None:
    """Fill the weight matrices with `PATTERN`, and the optimizer's moments with zeros."""
    content = torch.load(path, weights_only=True)
    for tensors in (*content["modules"].values(), content["average"]):
        for tensor in tensors.values():
            if tensor.ndim > 1:
                tensor.copy_(PATTERN[torch.arange(tensor.numel()) % len(PATTERN)].view(tensor.shape))
    for optimizer in content["optimizers"].values():
        for state in optimizer["state"].values():
            for name in state.keys() - {"step"}:
                state[name].zero_()
    torch.save(content, path)


def write_archive(path: Path, model: str) -> None:
    """Leave out TensorBoard's files, which are named after the machine."""
    files = [file for file in Path("mine.training").iterdir() if file.is_file() and "tfevents" not in file.name]
    with tarfile.open(path, "w:xz") as archive:
        for name in (*RUNS[model].values(), *sorted(files)):
            archive.add(name)


if __name__ == "__main__":
    out = Path(sys.argv[1]).absolute()
    out.mkdir(exist_ok=True)
    for name in RUNS:
        with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
            write_material()
            write_run(name)
            for checkpoint in Path("mine.training").glob("*.pt"):
                simplify_checkpoint(checkpoint)
            write_archive(out / f"{name}.tar.xz", name)
