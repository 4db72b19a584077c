"""A `finetune` run that a release began resumes from its checkpoint, with its schedule."""

import tarfile
from pathlib import Path

import pytest
import torch

from osediff_video import upscale_image
from tests.releases.write_finetune_runs import RUNS, STEPS
from tests.support.pairs import draw_picture, to_bytes
from train.finetune import finetune
from train.state import read_run

RELEASES = Path(__file__).parents[1] / "releases"


def read_largest_weight():
    weights = read_run(Path("mine.training"))["modules"]["model"]
    return max(weights.values(), key=torch.numel)


@pytest.mark.ci_cases("0.10.0-lite", "0.12.0-lite-x2-small", "0.14.0-lite")
@pytest.mark.integration
@pytest.mark.parametrize("model", RUNS)
@pytest.mark.parametrize("release", sorted(folder.parent.name for folder in RELEASES.glob("*/finetune")))
def test_an_unfinished_run_resumes(release, model, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with tarfile.open(RELEASES / release / "finetune" / f"{model}.tar.xz") as archive:
        archive.extractall(filter="data")
    stored = read_largest_weight()
    steps = []

    def note_step(values):
        steps.append(values["step"])

    result = finetune(output="mine", model=model, progress=note_step, **RUNS[model])

    assert (min(steps), max(steps), result.steps) == (2, STEPS, STEPS)
    trained = read_largest_weight()
    assert not torch.equal(trained, stored)
    assert torch.cosine_similarity(trained.flatten(), stored.flatten(), 0) > 0.9  # no bundled model has this pattern
    side = 16 * (4 if model in ("lite", "lite-faithful") else 2)
    assert upscale_image(to_bytes(draw_picture(9, 16, 16)), model=result.bundle).shape == (side, side, 3)
