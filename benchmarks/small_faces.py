"""Compare x4 models on faces with eyes 6 to 14 pixels apart: PSNR of the face, and sheets for a blind comparison.

YuNet finds the faces. Each is reduced, and encoded at CRF 23; a photograph drifts as if hand-held. Each row of a
sheet shows Lanczos, then the models as A, B, shuffled anew. The order goes to KEY, which the reader must not see.
"""

import argparse
import json
import random
import tempfile
from collections.abc import Iterator, Sequence
from itertools import islice
from pathlib import Path

import av
import cv2
import numpy as np
from PIL import Image

from benchmarks.blind_sheets import rgb
from benchmarks.photos import label_panels, measure_psnr, read_picture, resize, summarize
from benchmarks.support.encoded_clips import decoded
from benchmarks.support.methods import peers_installed
from image_core.upscalers.interface import Upscaler
from osediff_video import Encoding, VideoOptions, load_upscaler, upscale, upscale_image
from osediff_video.files.suffixes import is_image

SOURCE_PX = 128
FRAMES = 13
SHOWN_FRAME = 11
PANEL_PX = 260
ROWS = 4
EYES_PX = (6, 10, 14, 8, 12, 7, 9, 11, 13)
DRIFT_PX = np.array([0.3, 0.17])
SETS = {
    "tuning": ["train/cid22_*"],
    "held-out": ["val/kodak24/*", "video/train/talking_*", "video/clips/*pristine*", "bench/Set*/HR/*", "faces/00*"],
}


def find_eyes(picture: np.ndarray, data: Path) -> np.ndarray | None:
    """Return x and y of both eyes of the clearest face."""
    zoom = min(1, 512 / max(picture.shape))
    small = resize(picture, zoom)
    weights = data / "peers" / "face_detection_yunet_2023mar.onnx"
    _, faces = cv2.FaceDetectorYN.create(str(weights), "", small.shape[1::-1], 0.85).detect(small[..., ::-1].copy())
    return None if faces is None else faces[0, 4:8].reshape(2, 2) / zoom


def make_truths(data: Path, patterns: Sequence[str]) -> Iterator[tuple[str, int, list[np.ndarray]]]:
    """Yield each face's name, the distance of its eyes in the source, and frames at four times that size."""
    count = 0
    for path in (path for pattern in patterns for path in sorted(data.glob(pattern))):
        frames = [read_picture(path)] * FRAMES if is_image(path) else list(map(rgb, decoded(path, FRAMES)))
        eyes = find_eyes(frames[SHOWN_FRAME], data)
        eyes_px = EYES_PX[count % len(EYES_PX)]
        if eyes is None or (zoom := 4 * eyes_px / np.linalg.norm(eyes[0] - eyes[1])) > 2.5:
            continue
        count += 1
        truths = []
        for time, frame in enumerate(frames, -SHOWN_FRAME):
            shift = 2 * SOURCE_PX - zoom * eyes.mean(0) - (0, eyes_px) + 4 * DRIFT_PX * time * is_image(path)
            matrix = np.column_stack([np.eye(2), shift])
            size = (4 * SOURCE_PX,) * 2
            truths.append(cv2.warpAffine(resize(frame, zoom), matrix, size, None, cv2.INTER_CUBIC, cv2.BORDER_REFLECT))
        yield path.stem, eyes_px, truths


def write_source(truths: Sequence[np.ndarray], path: Path) -> None:
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, options={"crf": "23", "threads": "1"})
        stream.codec_context.width = stream.codec_context.height = SOURCE_PX
        for truth in truths:
            small = resize(truth, 1 / 4, Image.Resampling.BICUBIC)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(small, "rgb24")))
        container.mux(stream.encode(None))


def upscale_shown_frame(source: Path, model: Upscaler) -> np.ndarray:
    target = source.with_name("result.mkv")
    video = VideoOptions(deinterlace="off", grain=0)
    upscale(source, target, model=model, video=video, encoding=Encoding("ffv1", pix_fmt="yuv420p"), overwrite=True)
    return rgb(decoded(target)[SHOWN_FRAME])


def crop_middle(picture: np.ndarray, side: int) -> np.ndarray:
    first = (len(picture) - side) // 2
    return picture[first : first + side, first : first + side]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("sheets", type=Path, help="folder for the sheets")
    parser.add_argument("key", type=Path)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--models", nargs="+", default=["lite", "best"])
    parser.add_argument("--set", choices=SETS, default="held-out")
    parser.add_argument("--count", type=int, default=20)
    parser.add_argument("--images", action="store_true", help="upscale the shown frame as a single image")
    arguments = parser.parse_args()
    gains = {name: [] for name in arguments.models}
    key = {}
    rows = []
    with tempfile.TemporaryDirectory() as folder, peers_installed(arguments.data):
        models = {name: load_upscaler(name) for name in arguments.models}
        source = Path(folder, "source.mkv")
        faces = islice(make_truths(arguments.data, SETS[arguments.set]), arguments.count)
        for number, (face, eyes_px, truths) in enumerate(faces, 1):
            write_source(truths, source)
            frame = rgb(decoded(source)[SHOWN_FRAME])
            order = random.sample(arguments.models, len(models))
            key[number] = {"face": face, "eyes_px": eyes_px, "order": order}
            panels = [resize(frame, 4)]
            for name in order:
                model = models[name]
                result = upscale_image(frame, model=model) if arguments.images else upscale_shown_frame(source, model)
                panels.append(result)
                truth, plain, own = (crop_middle(one, 9 * eyes_px) for one in (truths[SHOWN_FRAME], panels[0], result))
                gains[name].append(measure_psnr(own, truth) - measure_psnr(plain, truth))
            heads = [crop_middle(panel, 18 * eyes_px) for panel in panels]
            rows.append(np.hstack(label_panels([resize(head, PANEL_PX / len(head)) for head in heads], number)))
    arguments.sheets.mkdir(parents=True, exist_ok=True)
    for first in range(0, len(rows), ROWS):
        Image.fromarray(np.vstack(rows[first : first + ROWS])).save(arguments.sheets / f"{first + 1:02}.png")
    arguments.key.write_text(json.dumps(key, indent=1))
    print(json.dumps({name: summarize(values) for name, values in gains.items()}))


if __name__ == "__main__":
    main()
