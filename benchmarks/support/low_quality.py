"""Good clips made bad: what `benchmarks.community_flicker` upscales."""

import tempfile
from fractions import Fraction
from pathlib import Path

import av
import cv2
import numpy as np

from image_core.images import ImageArray
from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource
from tests.support.media_files import write_video

CRF = 28
LARGEST_PX = 800
ImageArrays = list[ImageArray]


def good_frames(path: Path, count: int) -> ImageArrays:
    """The first `count`; halved where they are large, which takes their codec's traces away; cropped to 32s."""
    result = []
    for frame in VideoSource(probe(path)).frames():
        image = frame.image
        if image.shape[1] > LARGEST_PX:
            image = cv2.resize(image, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
        height, width = (side // 32 * 32 for side in image.shape[:2])
        result.append(np.ascontiguousarray(image[:height, :width]))
        if len(result) == count:
            break
    return result


def through_h264(frames: ImageArrays) -> ImageArrays:
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "video.mp4"
        with av.open(str(path), "w") as output:
            stream = output.add_stream("libx264", rate=25, options={"crf": str(CRF)})
            stream.codec_context.height, stream.codec_context.width = frames[0].shape[:2]
            stream.codec_context.pix_fmt = "yuv420p"
            for number, image in enumerate(frames):
                frame = av.VideoFrame.from_ndarray(image, "rgb24")
                frame.pts, frame.time_base = number, Fraction(1, 25)
                output.mux(stream.encode(frame))
            output.mux(stream.encode())
        return [frame.image for frame in VideoSource(probe(path)).frames()]


def write_reduced(clip: Path, path: Path, size: tuple[int, int], count: int) -> Path:
    """Write so many frames of a size, which play the clip's first 24 forward and backward."""
    frames = [cv2.resize(frame, size[::-1], None, 0, 0, cv2.INTER_AREA) for frame in good_frames(clip, 24)]
    cycle = frames + frames[-2:0:-1]
    images = [cycle[index % len(cycle)] for index in range(count)]
    return write_video(path, [512 * index for index in range(count)], images=images, size=size)
