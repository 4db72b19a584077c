"""Run one function of this file by its name: a call of our Python API, or the same work with Pillow.

Each function imports what it needs, since that is part of the time.
"""

import sys
from collections.abc import Iterable, Iterator
from importlib import import_module
from pathlib import Path
from typing import Any


def read_frames() -> Iterator[Any]:
    import av

    with av.open("clip.mp4") as container:
        for frame in container.decode(video=0):
            yield frame.to_ndarray(format="rgb24")


def probe() -> None:
    from osediff_video import probe

    probe("clip.mp4")


def upscale() -> None:
    from osediff_video import Encoding, upscale

    upscale("clip.mp4", "out/a.mp4", scale=2, encoding=Encoding(preset="ultrafast"))


def upscale_frames() -> None:
    from osediff_video import upscale_frames

    for _ in upscale_frames(read_frames(), scale=2):
        pass


def read_tensors() -> Iterator[Any]:
    import torch

    return (torch.from_numpy(array).permute(2, 0, 1) for array in read_frames())


def upscale_arrays() -> None:
    """Import torch as a program with tensors does, so that only the kind of frame differs from `upscale_tensors`."""
    import_module("torch")
    upscale_frames()


def upscale_tensors() -> None:
    from osediff_video import upscale_frames

    for _ in upscale_frames(read_tensors(), scale=2):
        pass


def upscale_floats() -> None:
    from osediff_video import upscale_frames

    for _ in upscale_frames((tensor / 255 for tensor in read_tensors()), scale=2):
        pass


def upscale_av_frames() -> None:
    import av

    from osediff_video import upscale_frames

    with av.open("clip.mp4") as container:
        for _ in upscale_frames(container.decode(video=0), scale=2):
            pass


def upscale_live() -> None:
    from osediff_video import upscale_frames

    for _ in upscale_frames(read_frames(), scale=2, max_delay_frames=2):
        pass


def upscale_each(images: Iterable[Any]) -> None:
    from osediff_video import load_upscaler, upscale_image

    import_module("torch")
    model = load_upscaler("lite-x2")
    for image in images:
        upscale_image(image, model=model)


def upscale_each_array() -> None:
    upscale_each(read_frames())


def upscale_each_tensor() -> None:
    upscale_each(read_tensors())


def upscale_bytes() -> None:
    from osediff_video import upscale_image

    upscale_image(Path("photo.jpg").read_bytes(), scale=2)


def upscale_image() -> None:
    from osediff_video import upscale_image

    upscale_image("photo.jpg", "out/a.jpg", scale=2)


def resize_file(source: Path | str, target: Path | str, factor: int = 2) -> None:
    from PIL import Image

    with Image.open(source) as image:
        image.resize((factor * image.width, factor * image.height), Image.Resampling.LANCZOS).save(target, quality=95)


def pillow_image() -> None:
    resize_file("photo.jpg", "out/a.jpg")


def pillow_png() -> None:
    resize_file("photo.jpg", "out/a.png")


def pillow_small() -> None:
    resize_file("small.jpg", "out/a.jpg", factor=4)


def pillow_folder() -> None:
    for path in Path("photos").iterdir():
        resize_file(path, Path("out", path.name))


def pillow_headers() -> None:
    from PIL import Image

    for path in Path("photos").iterdir():
        Image.open(path).close()


def pillow_frames() -> None:
    from PIL import Image

    for image in map(Image.fromarray, read_frames()):
        image.resize((2 * image.width, 2 * image.height), Image.Resampling.LANCZOS)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
