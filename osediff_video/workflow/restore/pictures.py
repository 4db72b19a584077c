"""Store the pictures of the report: the same moment and the same part of a source and its result."""

import math
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import cv2
import numpy as np
from PIL import Image

from image_core.errors import MediaError
from image_core.images import ImageArray, scaled_size, to_eight_bit
from image_core.storage.permissions import restrict
from image_core.upscalers.lanczos import resize_lanczos
from osediff_video.files.privacy import find_guards
from osediff_video.images.image_file import ImageFile, read_image
from osediff_video.job.result_store import locate_part
from osediff_video.options.video import VideoOptions
from osediff_video.sources.open import open_source
from osediff_video.sources.still_image import read_source_image
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.inspect.probe import read_video_frame
from osediff_video.workflow.restore.clip import CLIP_S, encode_clip
from osediff_video.workflow.restore.records import AFTER, BEFORE, CLIP, FULL_AFTER, FULL_BEFORE

PREVIEW_SIZE = 1120, 840
LARGEST_JPEG = 65500, 65500
BROWSER_IMAGES = (".jpg", ".jpeg", ".png", ".webp", ".avif")
MARGIN = Fraction(1, 20)  # of a frame, since containers round times
TRACKED_SIDE_PX = 480
LEAST_POINTS = 12
PLAIN = VideoOptions(deinterlace="off")


def write_pictures(output: Path, task: Task, duration_s: float) -> None:
    """Store previews, the full pictures for the zoom, and a video's clip.

    duration_s: of the result. Raises OSError or OseDiffError.
    """
    if task.is_image:
        result = read_image(task.target)
        before = display_photo(read_source_image(task.source, task.video))
        after = display_photo(result)
        is_plain = result.alpha is None and not result.color.is_hdr
        needs_copy = not (is_plain and task.target.suffix.lower() in BROWSER_IMAGES)
    else:
        before, after = read_frames(task, duration_s / 3)
        needs_copy = True

    def create(part: str) -> Path:
        path = locate_part(output, task.target, part)
        path.touch()
        restrict(path, find_guards(task.target, path))
        return path

    if not task.is_image and (clip := build_clip(task, max(0, min(duration_s / 3, duration_s - CLIP_S)))):
        create(CLIP).write_bytes(clip)
    write_jpeg(before, LARGEST_JPEG, create(FULL_BEFORE))
    if needs_copy:
        Image.fromarray(after).save(create(FULL_AFTER), compress_level=1)
    write_jpeg(before, PREVIEW_SIZE, create(BEFORE))
    write_jpeg(after, PREVIEW_SIZE, create(AFTER))  # last, as it stands for all


def write_jpeg(picture: ImageArray, most_size: tuple[int, int], path: Path) -> None:
    height, width = picture.shape[:2]
    factor = min(1, most_size[0] / width, most_size[1] / height)
    image = Image.fromarray(resize_lanczos(picture, scaled_size(height, width, factor)))
    image.save(path, quality=92, subsampling="4:4:4")  # artifacts would flatter the result


def display_photo(file: ImageFile) -> ImageArray:
    """Return a photograph in the colours in which a browser shows its file."""
    try:
        return to_eight_bit(file.in_srgb().flattened)
    except ValueError:  # a profile that cannot be applied
        return to_eight_bit(file.flattened)


def find_moment(task: Task, about_s: float) -> tuple[Fraction, Fraction]:
    """Return the time of a frame in the source, and of the frame that was made of it."""
    video = task.video
    rate = open_source(task.source, PLAIN)[0].info.frame_rate
    start_s = video.start_s or Fraction(0)
    number = math.floor((start_s + about_s / video.slowdown) * rate)  # whole: the result may have one for each field
    source_s = max(start_s, (number + MARGIN) / rate)
    return source_s, (source_s - start_s) * video.slowdown


def read_frames(task: Task, about_s: float) -> tuple[ImageArray, ImageArray]:
    """Return a frame of the source, cropped as the job did, and the frame that was made of it."""
    source_s, result_s = find_moment(task, about_s)
    before = read_video_frame(task.source, source_s, task.video.framing)
    after = read_video_frame(task.target, result_s, PLAIN)
    if task.video.stabilize:
        before = follow_camera(before, after)
    return before, after


def build_clip(task: Task, about_s: float) -> bytes:
    """Return the source beside its result from a time on; nothing where one of them cannot be read that far."""
    source_s, result_s = find_moment(task, about_s)
    try:
        before, _ = open_source(task.source, replace(task.video.framing, start_s=source_s))
        after, _ = open_source(task.target, replace(PLAIN, start_s=result_s))
        return encode_clip(before, after, task.video.slowdown)
    except MediaError:
        return b""


def follow_camera(before: ImageArray, after: ImageArray) -> ImageArray:
    """Return a source frame moved and zoomed as the stabilizer did; unchanged if too little can be tracked."""
    height, width = before.shape[:2]
    factor = min(1.0, TRACKED_SIDE_PX / max(height, width))
    size = math.ceil(width * factor), math.ceil(height * factor)
    start = reduce_frame(before, size)
    end = reduce_frame(after, size)
    corners = cv2.goodFeaturesToTrack(end, maxCorners=300, qualityLevel=0.01, minDistance=5)
    if corners is None or len(corners) < LEAST_POINTS:
        return before
    origins, _, _ = cv2.calcOpticalFlowPyrLK(end, start, corners, corners.copy())
    matrix, agrees = cv2.estimateAffinePartial2D(origins, corners, ransacReprojThreshold=1)
    if matrix is None or agrees.sum() < LEAST_POINTS:
        return before
    matrix[:, 2] /= factor
    moved = cv2.warpAffine(before, matrix, (width, height), flags=cv2.INTER_LANCZOS4, borderMode=cv2.BORDER_REPLICATE)
    return np.asarray(moved, np.uint8)


def reduce_frame(frame: ImageArray, size: tuple[int, int]) -> cv2.typing.MatLike:
    """Return a small grey frame whose brightness does not depend on the repairs."""
    grey = cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)
    return cv2.equalizeHist(cv2.resize(grey, size, interpolation=cv2.INTER_AREA))
