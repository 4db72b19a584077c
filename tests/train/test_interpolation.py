"""The recipe of the interpolation network resumes, and computes what the stage does."""

import numpy as np
import pytest
import torch
from safetensors.torch import load_file

from osediff_video.stages.interpolation.candidates import (
    extract_candidate_features,
    list_candidates,
    measure_disagreement,
)
from osediff_video.stages.interpolation.flows import analyse_pair
from osediff_video.stages.interpolation.network import WEIGHTS, Network
from osediff_video.stages.interpolation.transition import make_working_picture
from osediff_video.types import Frame
from tests.support.media_files import write_video
from tests.support.motion import pan
from train.small_networks.interpolation import Networks, main


def test_torch_and_the_kernel_agree():
    pair, networks = analyse_pair(*(make_working_picture(Frame(pan(shift))) for shift in (0, 7))), Networks()
    motions = list_candidates(pair, 0.25)
    batch = {
        "time": np.float32(0.25),
        "corner": np.zeros(2, int),
        "first": pair.first,
        "second": pair.second,
        "still": pair.still,
        "features": extract_candidate_features(pair, motions, 0.25).transpose(2, 0, 1),
        "motions": np.dstack(list(motions)).transpose(2, 0, 1),
        "units": measure_disagreement(motions)[None],
    }
    networks.load_state_dict(load_file(WEIGHTS))
    expected = networks({name: torch.tensor(value)[None] for name, value in batch.items()})
    for found, wanted in zip(Network(WEIGHTS)(pair, 0.25), expected[:2], strict=True):
        assert np.abs(found - wanted[0].detach().numpy()).mean() < 0.01


@pytest.mark.integration
def test_a_run_resumes(tmp_path, capsys):
    words = [str(tmp_path), str(tmp_path / "run"), "--samples", "2", "--steps"]
    with pytest.raises(SystemExit, match="videos"):
        main([*words, "1"])
    write_video(tmp_path / "a.mp4", [512 * n for n in range(12)], images=list(map(pan, range(12))), size=(48, 64))
    for steps in "122":
        main([*words, steps])
    assert [line[:10] for line in capsys.readouterr().out.splitlines()] == ['{"step": 1', '{"step": 2']
    assert load_file(tmp_path / "run" / WEIGHTS.name).keys() == load_file(WEIGHTS).keys()
