"""Find how much colour detail the frames of a source hold, for a result that is made of images."""

from image_core.storage.reading import read_input
from osediff_video.images.sampling import Sampling, read_file_sampling
from osediff_video.media.yuv import sampling_of
from osediff_video.sources.animation import is_animation
from osediff_video.sources.frame_list import is_sequence, list_frames
from osediff_video.types import VideoInfo

OF_PIXEL_FORMAT: dict[tuple[int, int] | None, Sampling] = {(1, 1): "4:4:4", (2, 1): "4:2:2"}


def find_sampling(info: VideoInfo) -> Sampling:
    """Return the sampling of a video, or that of the first frame of images. Raises MediaError or OSError."""
    if is_sequence(info.path):
        return read_file_sampling(read_input(list_frames(info.path)[0]))
    if is_animation(info.path):
        return read_file_sampling(read_input(info.path))
    return OF_PIXEL_FORMAT.get(sampling_of(info.pix_fmt), "4:2:0")
