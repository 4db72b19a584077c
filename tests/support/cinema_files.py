"""Write and read DPX and EXR files with other programs than ours: OpenImageIO, and FFmpeg through PyAV."""

import av
import numpy as np
import OpenImageIO as oiio  # noqa: N813 - as in its manual

from tests.support.media_files import sample_image

KEYCODE = (1, 2, 123456, 1234, 7, 4, 64)


def make_spec(pixels, number=0, **attributes):
    """Return the header of a frame with a timecode and a keycode of its own."""
    height, width, channels = pixels.shape
    kind = {"float16": "half", "float32": "float", "uint32": "uint"}.get(pixels.dtype.name, pixels.dtype.name)
    spec = oiio.ImageSpec(width, height, channels, kind)
    spec.attribute("smpte:TimeCode", oiio.TypeTimeCode, (0x01020300 + number % 10, 0))
    spec.attribute("smpte:KeyCode", oiio.TypeKeyCode, (*KEYCODE[:3], number, *KEYCODE[4:]))
    for name, value in attributes.items():
        spec.attribute(name, value)
    return spec


def write_file(path, pixels, spec):
    path.parent.mkdir(exist_ok=True)
    writer = oiio.ImageOutput.create(str(path))
    assert writer.open(str(path), spec) and writer.write_image(pixels) and writer.close(), writer.geterror()
    return path


def write_dpx(path, number=0, bits=10, channels=3, size=(16, 24), **attributes):
    codes = np.random.default_rng(number).integers(0, 1 << bits, (*size, channels), np.uint16)
    pixels = codes.astype(np.uint8) if bits == 8 else codes << 16 - bits
    attributes = {"oiio:BitsPerSample": bits, "dpx:Transfer": "Printing density"} | attributes
    return write_file(path, pixels, make_spec(pixels, number, **attributes))


def write_exr(path, light, number=0, origin=(0, 0), display=None, **attributes):
    """origin: left and top of the data window. display: width and height of the display window."""
    spec = make_spec(light, number, **attributes)
    spec.x, spec.y = origin
    spec.full_width, spec.full_height = display or light.shape[1::-1]
    return write_file(path, light, spec)


def write_by_ffmpeg(path, pix_fmt, number=0, size=(16, 24), **options):
    path.parent.mkdir(exist_ok=True)
    codec = av.CodecContext.create({".tif": "tiff"}.get(path.suffix, path.suffix[1:]), "w")
    codec.height, codec.width = size
    codec.pix_fmt = pix_fmt
    codec.options = options
    frame = av.VideoFrame.from_ndarray(sample_image(number, *size, np.uint16), "rgb48le").reformat(format=pix_fmt)
    path.write_bytes(b"".join(map(bytes, codec.encode(frame) + codec.encode(None))))
    return path


def read_file(path):
    """Return the pixels as they are stored, and the header with its windows."""
    config = oiio.ImageSpec()
    config.attribute("oiio:UnassociatedAlpha", 1)
    reader = oiio.ImageInput.open(str(path), config)
    spec = reader.spec()
    header = {one.name: one.value for one in spec.extra_attribs}
    header |= {"data": (spec.x, spec.y, spec.width, spec.height), "channels": spec.channelnames}
    header |= {"display": (spec.full_x, spec.full_y, spec.full_width, spec.full_height)}
    header |= {"types": [str(kind) for kind in spec.channelformats or [spec.format]]}
    pixels = reader.read_image(oiio.UNKNOWN if not spec.channelformats else oiio.FLOAT)
    reader.close()
    return pixels, header
