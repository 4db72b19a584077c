"""A stand-in for a model that reads clips: it resizes, and gives each clip a tone of its own."""

from collections import Counter

import numpy as np

from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.clips import ClipPlanner, ClipUpscaler

TONE = 0.1


class TonedClips(ClipUpscaler):
    """A latent holds its four frames. Tones alternate from clip to clip. work: the frames that each part computed."""

    uses_torch = False

    def __init__(self, **options):
        super().__init__(UpscaleOptions(2, **options), ClipPlanner("cpu", 4), "toned", "toned 0123456789abcdef")
        self.work = Counter()
        self.clips = []

    def find_tone(self, _):
        return TONE if len(self.clips) % 2 else -TONE

    def restore_clip(self, clip, workload):
        assert len(clip.frames) % 4 == 1 and len(clip.frames) <= workload.batch
        self.clips.append(clip)
        self.work["restored"] += len(clip.frames)
        frames = np.stack([clip.upsample(number) for number in (0, 0, 0, *range(len(clip.frames)))])
        return frames.reshape(-1, 4, *frames.shape[1:]) + np.float32(self.find_tone(clip))

    def decode_latents(self, latents, *_):
        frames = latents.reshape(-1, *latents.shape[2:])[3:]
        self.work["decoded"] += len(frames)
        return frames


class HashedClips(TonedClips):
    """The tone depends on all of the clip, so that a run that cuts other clips gives other bits."""

    def find_tone(self, clip):
        seed = [clip.first, len(clip.frames), *(int(frame.sum()) for frame in clip.frames)]
        return np.random.default_rng(seed).uniform(-TONE, TONE)
