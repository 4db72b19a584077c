"""Run a video job with a loaded model, as the public `upscale` does."""

from osediff_video import VideoOptions, upscale

DEFAULTS = VideoOptions()


def upscale_video(source, target, upscaler, encoding, options=DEFAULTS, **arguments):
    return upscale(source, target, model=upscaler, encoding=encoding, video=options, **arguments)
