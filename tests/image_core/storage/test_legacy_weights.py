"""Files in the format before PyTorch 1.6 load as they were saved, or are refused."""

import random

import pytest
import torch

from image_core.errors import CheckpointError
from image_core.storage.legacy import DTYPES
from image_core.storage.tensors import read_torch


@pytest.mark.parametrize("seed", range(10))
def test_any_type_and_view_comes_back_and_a_truncated_file_is_refused(seed, tmp_path):
    rng = random.Random(seed)
    torch.manual_seed(seed)
    whole = (50 * torch.rand(rng.randint(2, 6), rng.randint(1, 6))).to(list(DTYPES.values())[seed])
    tensors = {"whole": whole, "view": whole[1:].T, "scalar": whole[1, 0], "empty": torch.zeros(0)}
    content = {"params": tensors, "layer": torch.nn.BatchNorm2d(2).state_dict(keep_vars=True), "step": seed}
    path = tmp_path / "model.pth"
    torch.save(content, path, _use_new_zipfile_serialization=False)
    torch.testing.assert_close(read_torch(path), content, rtol=0, atol=0)
    data = path.read_bytes()
    for length in (len(data) - 1, *rng.sample(range(len(data)), 20)):
        path.write_bytes(data[:length])
        with pytest.raises(CheckpointError):
            read_torch(path)
