"""Keep the latest restored pans on the device, and draw batches from them.

A GPU learns from samples faster than loader processes can degrade them, so each is drawn `data.reuse` times on average.
The pans enter at fixed steps. So the ring holds the same at a given step, however fast the loader is, and a resumed run
makes those pans again.
"""

from collections.abc import Generator, Iterable
from contextlib import closing

import torch
from torch import Tensor
from torch.utils.data import Dataset, default_collate

from image_core.device.transfer import upload_tensor
from train.batch import Batch
from train.data.pans.flaws import SCALE
from train.data.pans.samples import MARGIN_PX, Pan, PanSamples
from train.data.samples import Sample, training_batches
from train.first_stage import FirstStage, upsample_start
from train.item_random import ItemRandom
from train.networks.crops import cut_squares
from train.settings.data import DataConfig

CHUNK = 64
"""So many pans are restored at once. Always the same ones are together, since that decides how they are rounded."""

FIRST_CHUNKS = 8
"""Before the first step."""

JITTER_PX = 8
"""A crop lies up to so far from the middle of its pan, at whole pixels of the source."""

BORDER_PX = 8
"""Around the crop of the previous frame, so that it covers the last one after any step of the camera."""

HELD_OUT_PANS = 32


class Ring:
    """Hold the last `data.ring` pans before number `end`. Pan n is in slot n modulo that size."""

    def __init__(self, data: DataConfig, device: torch.device) -> None:
        self.size = data.ring
        self.crop_px = data.crop_px
        self.device = device
        self.first_stage = FirstStage(data, device)
        side = data.crop_px + 2 * MARGIN_PX
        self.truths = torch.empty(self.size, 3, side, side, dtype=torch.uint8, device=device)
        self.doubled = torch.empty(self.size, 2, 3, side // 2, side // 2, dtype=torch.float16, device=device)
        self.previous_places = torch.empty(self.size, 2, dtype=torch.int64, device=device)
        self.end = 0

    def add(self, pans: Pan) -> None:
        """Restore a batch of pans from the loader, and put them in place of the oldest."""
        pans = Pan(*(upload_tensor(part, self.device) for part in pans))
        slots = torch.arange(self.end, self.end + len(pans.truth), device=self.device) % self.size
        self.truths.index_copy_(0, slots, pans.truth.permute(0, 3, 1, 2))
        self.doubled.index_copy_(0, slots, self.first_stage.restore(pans).half())
        self.previous_places.index_copy_(0, slots, pans.places[:, -2])
        self.end += len(slots)

    def draw(self, draws: ItemRandom, step: int) -> Batch:
        """Return random crops of random pans, with `previous_start` and `previous_corners`."""
        chances = draws.uniform("ring", 3)
        slots = (chances[:, 0] * min(self.end, self.size)).long()
        jitter = SCALE * (chances[:, 1:] * (2 * JITTER_PX // SCALE + 1)).long() - JITTER_PX
        corners = MARGIN_PX + jitter
        previous, start = (upsample_start(frames) for frames in self.doubled[slots].unbind(1))
        truth = cut_squares(self.truths[slots], corners, self.crop_px) / 127.5 - 1
        batch = Batch(cut_squares(start, corners, self.crop_px), truth, [""] * len(slots), 1, draws, step)
        batch.previous_start = cut_squares(previous, corners - BORDER_PX, self.crop_px + 2 * BORDER_PX)
        batch.previous_corners = BORDER_PX - self.previous_places[slots]
        return batch


def count_bytes(data: DataConfig) -> int:
    """Return the size of a ring: for each pan, the ground truth in 8 bits and two half-size frames in 16."""
    return data.ring * 6 * (data.crop_px + 2 * MARGIN_PX) ** 2


def ring_batches(
    data: DataConfig,
    samples: Dataset[Pan],
    passes: Iterable[tuple[int, ItemRandom]],
    first_step: int,
    items_per_step: int,
    device: torch.device,
) -> Generator[Batch]:
    """Yield a batch for each pass. Every process of a group fills the same ring, and draws its own items from it."""
    chunk = min(CHUNK, data.ring)

    def count_pans(step: int) -> int:
        first = min(FIRST_CHUNKS, data.ring // chunk)
        return chunk * (first + step * items_per_step // (data.reuse * chunk))

    ring = Ring(data, device)
    overwritten_chunks = max(0, count_pans(first_step) - data.ring) // chunk
    ring.end = chunk * overwritten_chunks
    with closing(
        training_batches(samples, chunk, overwritten_chunks, data.workers, pins=device.type == "cuda")
    ) as pans:
        for step, draws in passes:
            while ring.end < count_pans(step):
                ring.add(next(pans))
            yield ring.draw(draws, step)


def held_out_pans(data: DataConfig) -> list[Sample[str]]:
    """Return the start and the ground truth of pans over the held-out images, each (3, S, S) in [-1, 1]."""
    count = min(HELD_OUT_PANS, 2 * data.holdout)
    samples = PanSamples(data, 0, count, held_out=True)
    pans = default_collate([samples[number] for number in range(count)])
    starts = upsample_start(FirstStage(data, torch.device("cpu")).restore(pans)[:, -1])
    truths: Tensor = pans.truth.permute(0, 3, 1, 2) / 127.5 - 1
    return [Sample(start, truth, "") for start, truth in zip(starts, truths, strict=True)]
