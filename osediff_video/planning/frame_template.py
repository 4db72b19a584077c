"""Plan what the files of an image sequence take over from their source."""

from dataclasses import replace
from typing import TYPE_CHECKING

from osediff_video.planning.order import Order
from osediff_video.sources.cropping import FramedSource
from osediff_video.sources.open import as_sequence
from osediff_video.types import Source, VideoInfo
from osediff_video.types.geometry import ROTATIONS

if TYPE_CHECKING:
    from osediff_video.images.frame_template import FrameTemplate
    from osediff_video.sources.folder import FolderSource


def plan_template(opened: Source, order: Order, output: VideoInfo) -> "FrameTemplate":
    """Return the template. output: the frames after all stages. Raises MediaError or OSError."""
    from osediff_video.images.frame_template import FrameTemplate
    from osediff_video.sources.sampling import find_sampling

    folder = find_folder(opened)
    template = folder.template if folder else FrameTemplate()
    info = opened.info
    options = order.options
    is_retimed = options.interpolates or (output.frame_rate, output.time_base) != (info.frame_rate, info.time_base)
    return replace(
        template,
        sampling=find_sampling(info),
        is_grey=template.is_grey and not order.stages,  # which may add colour
        source_size=(info.width, info.height),
        is_reframed=isinstance(opened, FramedSource),
        is_transposed=ROTATIONS[options.rotate].transpose,
        is_moved=is_retimed or options.stabilize or bool(options.shots or order.stages),
        is_retimed=is_retimed,
        has_square_pixels=options.aspect is not None,
    )


def list_frame_losses(opened: Source) -> list[str]:
    """Return what the result lacks of the files of an image sequence."""
    folder = find_folder(opened)
    return folder.losses if folder else []


def find_folder(opened: Source) -> "FolderSource | None":
    return as_sequence(opened.whole if isinstance(opened, FramedSource) else opened)
