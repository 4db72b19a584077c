"""Load and run the compact networks of `lite-x2`. Imports no torch."""

from functools import lru_cache, partial

from image_core.device.memory import Size, TilePlanner
from image_core.device.processor import default_threads
from image_core.engines.interface import LoadSpec, Networks, open_engine
from image_core.images import ImageArray
from image_core.models.identity import weights_digest
from image_core.networks.compact.doubler import Doubled, Doubler, FrameInput
from image_core.networks.compact.photo_estimator import estimate_image_damage
from image_core.networks.compact.weights import RESTORATION, read_estimator, read_weights
from image_core.options.controls import Controls, chosen_controls, describe_repairs, given_controls, is_automatic
from image_core.upscalers.compact_images import upscale_image
from image_core.upscalers.interface import Batch, Prediction, Upscaler
from image_core.upscalers.traits import BlendProfile

BYTES_PER_PIXEL, RESTORATION_BYTES_PER_PIXEL = 120, 140
"""Peak memory for each pixel that the network writes."""


class CompactUpscaler(Upscaler):
    """Upscale RGB images, and double the YUV planes of video frames together with their neighbours.

    doubler: the network for clean sources. With any control above 0, the restoration network runs in its place.
    """

    has_detail = False
    has_first_stage = True
    has_user_code = False

    def __init__(self, spec: LoadSpec) -> None:
        bundle = spec.bundle
        weights, base = read_weights(bundle), bundle.restoration
        memory = RESTORATION_BYTES_PER_PIXEL if base or weights.shape.restoration else BYTES_PER_PIXEL
        planner, identity = TilePlanner(spec.device, memory, shares_cores=True), spec.identity(weights_digest(bundle))
        super().__init__(spec.options, planner, bundle.config.name, identity, spec.report)
        self.is_pinned = bundle.config.pinned
        self.is_single_frame = bundle.config.single_frame
        self.source_chroma = bundle.config.source_chroma
        if self.is_pinned:  # a network that removes strong blur amplifies a codec's flicker too
            self.blend = BlendProfile(holds_still=True)
        self.estimator = read_estimator(base) if base else None
        self.restoration = read_weights(base, RESTORATION) if base else None
        shapes = [network.shape for network in (weights, self.restoration) if network]
        self.reach = max(shape.reach for shape in shapes)
        self.engine = open_engine(spec, default_threads)
        self.doubler = self.engine.load_doubler(weights)
        self.adopt_engine(self.engine)
        if self.restoration:
            # the video's controls, and those of one scene
            self.get_doubler = lru_cache(2)(self.engine.load_restoration(self.restoration))

    @property
    def restores(self) -> bool:
        """Return whether a restoration network or a fine-tuned one runs; a control still at auto counts as 0."""
        return self.is_pinned or (self.restoration is not None and any(given_controls(self.options).values()))

    @property
    def chosen_doubler(self) -> Doubler:
        if self.restoration and self.restores:
            return self.get_doubler(Controls(**given_controls(self.options)))
        return self.doubler

    @property
    def networks(self) -> Networks:
        return (("model", getattr(self.chosen_doubler, "network", None)),)

    def double(self, frame: FrameInput, size: Size) -> Doubled:
        """Double one frame of a video of this output size. Raises OutOfMemoryError or NotFiniteError."""
        return self.scheduler.run(lambda workload: self.chosen_doubler(frame, workload.tile_px), size)

    def forward(self, batch: Batch) -> list[Prediction]:
        predictions = []
        for request in batch.requests:
            found = self.find_damage(request.image) if is_automatic(self.options) else None
            model = self.for_damage(found, is_image=True)
            double = partial(model.chosen_doubler, tile_px=batch.workload.tile_px)
            device = self.find_array_device(batch.size, batch.workload)
            predictions.append(Prediction(upscale_image(model, double, self.reach, request, batch.size, device)))
        return predictions

    def find_damage(self, image: ImageArray) -> Controls | None:
        """Estimate the damage of a single image, unless all controls are 0, and report what auto repairs."""
        is_needed = is_automatic(self.options) or self.restores
        found = estimate_image_damage(image, self.damage_sample) if self.estimator and is_needed else None
        if found and is_automatic(self.options) and any(chosen_controls(self.options, found, is_image=True)):
            self.report(describe_repairs(self.options, found, is_image=True))
        return found


load = CompactUpscaler
