"""Take one image through a model as the latent blend does."""

from image_core.images import scaled_size
from osediff_video.stages.upscale.calls import decode_latent, encode_batch


def encode_and_decode(model, request):
    size = scaled_size(*request.image.shape[:2], model.options.scale)
    [latent] = encode_batch(model, [request], size, model.scheduler.workload_for(*size))
    return decode_latent(latent, None, size)[0].image
