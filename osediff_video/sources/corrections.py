"""Apply what the user says about a source that is stored wrongly: `rotate`, `input_matrix` and `input_range`."""

from dataclasses import replace

from image_core.errors import MediaError
from osediff_video.media.probe import matrix_of
from osediff_video.options.video import VideoOptions
from osediff_video.types import UPRIGHT, ColorTags, VideoInfo
from osediff_video.types.color import BT470BG, BT709, BT2020, RGB, SMPTE170M
from osediff_video.types.geometry import ROTATIONS

MATRICES = {"bt601": SMPTE170M, "bt709": BT709, "bt2020": BT2020}


def rotated_info(info: VideoInfo, degrees: str | None) -> VideoInfo:
    """Return the facts of a source whose upright frames are turned further. Raises MediaError."""
    turn = ROTATIONS[degrees]
    if turn == UPRIGHT:
        return info
    if info.view_aspect:
        raise MediaError(f"{info.path}: --rotate would mix up the two views of a stereo video; leave it out")
    orientation = info.orientation.then(turn)
    info = replace(info, orientation=orientation, display_matrix=matrix_of(orientation))
    if not turn.transpose:
        return info
    return replace(info, width=info.height, height=info.width, sample_aspect_ratio=1 / info.sample_aspect_ratio)


def with_input_color(info: VideoInfo, options: VideoOptions) -> VideoInfo:
    """Return the facts of a video with the matrix and the range that the user names, in place of its tags."""
    if info.color.matrix == RGB:
        return info
    return replace(
        info,
        color=override_color(info.color, options),
        has_given_matrix=options.input_matrix != "auto",
        has_given_range=options.input_range != "auto",
    )


def override_color(color: ColorTags, options: VideoOptions) -> ColorTags:
    """Return the tags of YUV with the matrix and the range that the user names."""
    if color.matrix == RGB:
        return color
    if options.input_matrix != "auto":
        is_pal = options.input_matrix == "bt601" and color.primaries == BT470BG  # the same weights
        color = replace(color, matrix=BT470BG if is_pal else MATRICES[options.input_matrix], guessed=False)
    if options.input_range != "auto":
        color = replace(color, full_range=options.input_range == "full")
    return color
