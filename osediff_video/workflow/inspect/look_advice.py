"""Suggest the options that change the look of a picture or a likeness. They are never turned on unasked."""

from collections.abc import Callable, Sequence

from image_core.errors import OseDiffError
from image_core.images import ImageArray, to_eight_bit
from image_core.models.download.faces import DETECTOR, find_file
from image_core.options.upscale import UpscaleOptions
from osediff_video.color.clear_fading import is_clearly_faded
from osediff_video.color.fading import Tones, sample_tones
from osediff_video.color.lighting import is_clearly_dark, is_clearly_tinted
from osediff_video.images.image_file import read_image
from osediff_video.pipeline.samples import read_samples
from osediff_video.planning.plan import VideoPlan
from osediff_video.stages.faces.detection import Detector
from osediff_video.stages.faces.suitability import weigh_faces
from osediff_video.workflow.inspect.probe import ImagePlan

SEARCHED_PIXELS = 3e5


def advise_look(plan: VideoPlan | ImagePlan, options: UpscaleOptions) -> list[str]:
    """Return a sentence for each such option that may help and is off."""
    if isinstance(plan, ImagePlan):
        images = [read_image(plan.source).model_input]
    elif plan.info.color.is_hdr:
        images = []
    else:
        images = [frame.image for (frame,) in read_samples(plan.source, 1)]
    given = {"--restore-color": options.restore_color, "--faces": options.faces}
    given |= {"--brightness auto": options.brightness, "--white-balance auto": options.white_balance}
    return [f"{reason}: try {flag}" for flag, reason in suggest_look_options(images) if not given[flag]]


def suggest_look_options(images: Sequence[ImageArray]) -> list[tuple[str, str]]:
    """Return each flag that may help, with the reason. images: a photograph, or frames from all over a video."""
    suggestions = []
    samples = [sample_tones(image) for image in images]

    def holds_for_most(test: Callable[[Tones], bool]) -> bool:
        return 2 * sum(map(test, samples)) > len(samples)

    if holds_for_most(is_clearly_faded):
        suggestions.append(("--restore-color", "the colours look faded"))
    elif holds_for_most(is_clearly_tinted):
        suggestions.append(("--white-balance auto", "the light has a colour cast"))
    if holds_for_most(is_clearly_dark):
        suggestions.append(("--brightness auto", "the picture is dark"))
    if has_soft_faces(images):
        suggestions.append(("--faces", "faces are soft; restoring them can change a likeness"))
    return suggestions


def has_soft_faces(images: Sequence[ImageArray]) -> bool:
    """Return False where the detector has not been pulled."""
    try:
        detect = Detector(find_file(DETECTOR), SEARCHED_PIXELS)
    except OseDiffError:
        return False
    faces = (face for image in map(to_eight_bit, images) for face in weigh_faces(image, detect(image, 1, 1), 1))
    return any(face.weight == 1 for face in faces)
