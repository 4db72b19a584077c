"""Choose the model of an image for which none was named. Every front end asks here."""

from typing import NamedTuple

from image_core.bundle import check_presence
from image_core.errors import OseDiffError
from image_core.models.catalogue import BEST, advise_pulling_best, find_model, installed, usable_names
from image_core.options.upscale import Engine, Precision, UpscaleOptions, list_latent_flags
from osediff_video.planning.resolve import resolve_job

UNNAMED = "auto"


class ImageModel(NamedTuple):
    """Hold the name of a model. message: for the user, on why it is not `best`."""

    name: str
    message: str = ""


def choose_image_model(
    options: UpscaleOptions,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    *,
    needs_latent: bool = False,
    usual: str = UNNAMED,
) -> ImageModel:
    """Return `best` where it is installed and takes the options, unless a large model runs. Raises as `find_model`.

    needs_latent: the job measures uncertainty, or follows the published code. usual: the name that holds otherwise.
    """
    only_resizes = options.strength == 0  # best would still restore
    needs_latent = needs_latent or bool(list_latent_flags(options))
    if only_resizes or needs_latent or find_model(usual, device=device).kind.is_large:
        return ImageModel(usual)
    if BEST not in usable_names():
        return ImageModel(usual, f"hint: for sharper images, {advise_pulling_best()}; it is then their default model")
    try:
        job = resolve_job(BEST, options, device=device, precision=precision, engine=engine)
        assert job.bundle is not None
        check_presence(job.bundle)
    except OseDiffError as error:
        return ImageModel(usual, f"note: {BEST} is skipped: {error}")
    is_installed_one = job.bundle.path in installed().values()  # the working folder may hold a bundle of that name
    return ImageModel(BEST if is_installed_one and not job.refusals else usual)
