"""Run a face restorer that spandrel recognises, such as RestoreFormer or GFPGAN."""

from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from image_core.device.memory import is_out_of_memory
from image_core.errors import CheckpointError, OutOfMemoryError
from image_core.images import ImageArray, to_images, to_tensor
from image_core.networks.community.torch_network import FOR_FACES, read_state, recognize_network


class FaceNetwork:
    """Restore one aligned face, (512, 512, 3), in float32. Raises CheckpointError or OutOfMemoryError."""

    def __init__(self, descriptor: Any, path: Path, device: str) -> None:
        self.descriptor = descriptor.eval()
        self.path = path
        self.device = device

    def __call__(self, face: ImageArray) -> ImageArray:
        try:
            self.descriptor.to(self.device)
            result = self.run_network(to_tensor([face]).contiguous().to(self.device)).cpu()
        except RuntimeError as error:
            if not is_out_of_memory(error):
                raise
            raise OutOfMemoryError(f"--faces: not enough memory on {self.device} for {self.path.name}") from error
        if not result.isfinite().all():
            raise CheckpointError(f"{self.path}: gives values that are no finite numbers; get the model again")
        return to_images(result, face.dtype)[0]

    @torch.no_grad()
    def run_network(self, face: Tensor) -> Tensor:
        """Take and return values from -1 to 1."""
        result: Tensor
        if self.descriptor.architecture.id == "GFPGAN":  # spandrel omits this range, and draws new noise in every call
            result = self.descriptor.model(face, return_rgb=False, randomize_noise=False)[0]
        else:
            result = 2 * self.descriptor((face + 1) / 2) - 1
        return result


def read_face_network(path: Path, device: str) -> FaceNetwork | None:
    """Return the restorer in a file of weights; None for a model of another purpose. Raises CheckpointError."""
    descriptor = recognize_network(read_state(path), str(path))
    return FaceNetwork(descriptor, path, device) if descriptor.purpose == FOR_FACES else None
