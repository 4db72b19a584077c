"""Restore pans on the training device as a job does, with the two frozen networks of a cascade's first stage."""

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.errors import RecipeError
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.rgb import TO_RGB
from image_core.networks.compact.shape import BLACK, TO_YUV
from image_core.networks.compact.step import bicubic
from image_core.networks.compact.weights import RESTORATION, read_weights
from train.data.pans.flaws import SCALE
from train.data.pans.samples import Pan
from train.data.shots.doubled import find_doubler
from train.settings.data import DataConfig
from train.stages.compact import Unrolled, load_recurrence

CELL_PX = 2 * SCALE
"""Of the ground truth, for one cell of the grid on which the compact network reads the optical flow."""


class FirstStage:
    """Hold the networks of `data.shots.doubler`. Raises RecipeError for a model without a restoration network."""

    def __init__(self, data: DataConfig, device: torch.device) -> None:
        bundle = find_doubler(data)
        if bundle.restoration is None:
            raise RecipeError(f"data.shots.doubler: {data.shots.doubler} has no restoration network, as lite-x2 has")
        self.restoring = load_recurrence(read_weights(bundle.restoration, RESTORATION), device)
        weights = read_weights(bundle)
        network = CompactNetwork(weights.shape)
        network.load_state_dict({name: torch.from_numpy(array) for name, array in weights.arrays.items()})
        self.clean = Unrolled(network, device)
        self.to_yuv = torch.tensor(TO_YUV, device=device)[..., None, None]
        self.to_rgb = torch.tensor(TO_RGB, device=device)[..., None, None]
        self.black = torch.tensor(BLACK, device=device)[:, None, None]

    @torch.no_grad()
    def restore(self, pans: Pan) -> Tensor:
        """Return the last two frames of an even number of pans, doubled: (B, 2, 3, S / 2, S / 2) in [0, 1]."""
        images = pans.frames.permute(0, 1, 4, 2, 3) / 255
        flow = pans.places.diff(dim=1, prepend=pans.places[:, :1]) / CELL_PX
        # each frame of a still is restored alone, as a sequence of one
        singles = images[::2, -2:].flatten(0, 1)[:, None]
        no_flow = singles.new_zeros(len(singles), 1, 2)
        stills = self.double(singles, no_flow, pans.controls[::2].repeat_interleave(2, 0))
        videos = self.double(images[1::2], flow[1::2], pans.controls[1::2])
        return torch.stack([stills.reshape(videos.shape), videos], 1).flatten(0, 1).clamp(0, 1)

    def double(self, images: Tensor, flow: Tensor, controls: Tensor) -> Tensor:
        """Return up to two last frames of sequences, (B, T, 3, H, W). flow: to the previous frame, (B, T, 2)."""
        batch, count = images.shape[:2]
        planes = F.conv2d(images.flatten(0, 1), self.to_yuv) + self.black
        packed = pack_frames(planes.unflatten(0, (batch, count)), flow, controls)
        first = max(0, count - 2)
        # both networks see every sample: selecting would wait for the device
        restored = self.compose(*self.restoring(packed, first))
        luma, chroma = self.clean(packed, first)
        if count > 1:
            clean = self.compose(luma, chroma)
        else:  # a still keeps its own chroma, which has more detail than 4:2:0
            clean = (bicubic(images[:, 0]) + (luma[:, 0] - bicubic(planes[:, :1])) / sum(TO_YUV[0]))[:, None]
        return torch.where(controls.any(1).view(-1, 1, 1, 1, 1), restored, clean)

    def compose(self, luma: Tensor, chroma: Tensor) -> Tensor:
        planes = torch.cat([luma.flatten(0, 1), bicubic(chroma.flatten(0, 1))], 1)
        return F.conv2d(planes - self.black, self.to_rgb).unflatten(0, luma.shape[:2])


def pack_frames(planes: Tensor, flow: Tensor, controls: Tensor) -> Tensor:
    """Return YUV frames, (B, T, 3, H, W), as `Unrolled` reads them. The last one has no frame to look ahead to."""
    luma = F.pixel_unshuffle(planes[:, :, :1], 2)
    chroma = F.avg_pool2d(planes[:, :, 1:].flatten(0, 1), 2).unflatten(0, planes.shape[:2])
    visible = torch.ones_like(flow[..., :1])
    constants = torch.cat([flow, visible, controls[:, None].expand(-1, flow.shape[1], -1)], 2)
    packed = torch.cat([luma, chroma, constants[..., None, None].expand(-1, -1, -1, *luma.shape[3:])], 2)
    return torch.cat([packed, torch.zeros_like(packed[:, :1])], 1)


def upsample_start(doubled: Tensor) -> Tensor:
    """Return what the generator starts from, in [-1, 1], for doubled frames, (B, 3, H, W) in [0, 1]."""
    return 2 * bicubic(doubled.float()).clamp(0, 1) - 1
