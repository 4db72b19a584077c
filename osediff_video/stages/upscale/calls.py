"""Call a model's steps for the frames of a video. An item of a batch is a request, or what `Preprocess` made of it."""

from collections.abc import Sequence
from typing import Any

from image_core.device.memory import Workload
from image_core.engines.interface import Previous
from image_core.upscalers.interface import Prediction, Request, Size, Upscaler
from osediff_video.stages.upscale.values import Latent, ModelInput, ModelOutput

Item = Request | ModelInput
Result = Prediction | Latent | ModelOutput


def infer_batch(model: Upscaler, items: Sequence[Item], size: Size, workload: Workload) -> list[Result]:
    """Return finished pictures for requests, and otherwise the outputs for `Postprocess`."""
    requests = [item for item in items if isinstance(item, Request)]
    if len(requests) == len(items):
        return list(model.forward_requests(requests, size, workload))
    inputs = preprocess_requests(model, items, size, workload)
    return [ModelOutput(model, *pair) for pair in zip(inputs, model.infer_batch(inputs, size, workload), strict=True)]


def encode_batch(model: Upscaler, items: Sequence[Item], size: Size, workload: Workload) -> list[Result]:
    """Return the latents for `LatentBlend`, or finished pictures where the workload has none."""
    inputs = preprocess_requests(model, items, size, workload)
    if (latents := model.encode_batch(inputs, size, workload)) is not None:
        return [Latent(model, *pair) for pair in zip(inputs, latents, strict=True)]
    model.scheduler.report_once("note: in tiles, --temporal latent has no feature map and blends as pixel does")
    pairs = zip(inputs, model.infer_batch(inputs, size, workload), strict=True)
    return [Prediction(model.postprocess_output(*pair)) for pair in pairs]


def preprocess_requests(model: Upscaler, items: Sequence[Item], size: Size, workload: Workload) -> list[Any]:
    return [
        item.values if isinstance(item, ModelInput) else model.preprocess_request(item, size, workload)
        for item in items
    ]


def decode_latent(latent: Latent, previous: Previous | None, size: Size) -> tuple[Prediction, Any]:
    """Return the picture of a latent, and the next frame's `Previous.features`. Raises NotFiniteError."""
    model = latent.model

    def decode(workload: Workload) -> tuple[Prediction, Any]:
        output, features = model.decode_latent(latent.inputs, latent.values, previous, workload)
        return Prediction(model.postprocess_output(latent.inputs, output)), features

    return model.scheduler.submit(decode, size).result()
