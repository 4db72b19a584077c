"""Choose the pixel format of the result, and say what of depth and chroma it does not hold."""

from av.codec.codec import Codec, UnknownCodecError

from image_core.errors import OutputError
from osediff_video.media.color import is_rgb
from osediff_video.media.yuv import SAMPLING, depth_of, has_alpha, sampling_of
from osediff_video.options.encoding import Encoding
from osediff_video.types import Remark, VideoInfo
from osediff_video.types.color import RGB

NEEDS_EVEN_SIZES = {"libx264", "libx265"}
"""In 4:2:0; the other encoders round chroma up."""

DELIVERY_CODECS = ("264", "265", "hevc", "av1", "vp9")
"""Parts of the names of encoders whose output is meant for TVs, phones and browsers."""


def is_delivery_codec(codec: str) -> bool:
    return any(part in codec for part in DELIVERY_CODECS)


def is_playable(codec: str, pix_fmt: str) -> bool:
    """Return whether common hardware decoders take a delivery codec in this pixel format."""
    return sampling_of(pix_fmt) in (None, (2, 2)) and depth_of(pix_fmt) <= (8 if "264" in codec else 10)


def is_subsampled(info: VideoInfo, encoding: Encoding, suffix: str) -> bool:
    """Return whether a video of an even size would be encoded with subsampled chroma."""
    codec = encoding.codec_for(suffix, alpha=info.alpha)
    pix_fmt = encoding.pix_fmt or choose_pix_fmt(info, codec, info.alpha, 2, 2)
    check_pix_fmt(pix_fmt)
    return sampling_of(pix_fmt) not in (None, (1, 1))


def check_pix_fmt(pix_fmt: str) -> None:
    """Raise OutputError for a name that is no pixel format of images in memory."""
    try:
        depth_of(pix_fmt)
    except ValueError as error:
        raise OutputError(f"--pix-fmt {pix_fmt}: no such pixel format; try yuv420p or yuv420p10le") from error


def choose_pix_fmt(info: VideoInfo, codec: str, alpha: bool, width: int, height: int) -> str:
    """Return a pixel format as deep as the source, as far as the encoder goes."""
    deep = info.bit_depth > 8 or codec == "libsvtav1"  # which bands in 8 bits; every AV1 decoder takes 10
    if codec == "prores_ks":
        is_full = alpha or sampling_of(info.pix_fmt) == (1, 1)
        return f"yuv{'a' * alpha}444p10le" if is_full else "yuv422p10le"
    if codec in ("qtrle", "png"):
        return {"qtrle": ("rgb24", "argb"), "png": ("rgb24", "rgba")}[codec][alpha]
    if codec == "libx264rgb":
        return "bgr0"
    if codec == "ffv1":
        if info.color.matrix == RGB:
            return ("gbrap16le" if alpha else "gbrp16le") if deep else ("bgra" if alpha else "bgr0")
        return f"yuv{'a' * alpha}444p{'' if not deep else '10le' if info.bit_depth <= 10 else '16le'}"
    chroma = "444" if needs_full_chroma(codec, width, height) else "420"
    plain = f"yuv{'a' * alpha}{chroma}p"
    formats = formats_of(codec)
    candidates = [f"{plain}10le", "p010le"] if deep and not alpha else [f"{plain}10le"] if deep else []
    candidates += [plain] if alpha else [plain, "nv12"]  # Quick Sync takes no planar format
    return next((name for name in candidates if not formats or name in formats), plain)


def needs_full_chroma(codec: str, width: int, height: int) -> bool:
    """Return whether the size is one that the encoder takes in 4:4:4 only."""
    return codec in NEEDS_EVEN_SIZES and bool(width % 2 or height % 2)


def formats_of(codec: str) -> list[str]:
    """Return the pixel formats that an encoder of FFmpeg takes, none where it does not say."""
    try:
        # those without components, such as cuda, stand for memory of a GPU
        return [one.name for one in Codec(codec, "w").video_formats or () if one.components]
    except UnknownCodecError:
        return []


def format_losses(info: VideoInfo, codec: str, pix_fmt: str) -> list[str]:
    """Return what of the source's depth and chroma the format does not hold, each with what would."""
    losses: list[str] = []
    depth, full, chroma = depth_of(pix_fmt), sampling_of(info.pix_fmt), sampling_of(pix_fmt)
    formats = [
        name for name in formats_of(codec) if not name.startswith("yuvj") and has_alpha(name) == has_alpha(pix_fmt)
    ]
    if is_delivery_codec(codec):
        formats = [name for name in formats if is_playable(codec, name) and has_chroma(name, chroma)]
    formats.sort(key=is_rgb)
    deep = [name for name in formats if depth_of(name) >= info.bit_depth]
    both = next((name for name in deep if has_chroma(name, full)), None)
    if info.bit_depth > depth:
        better = suggest_format(both or next(iter(deep), None))
        if "264" in codec and info.bit_depth <= 10:
            better = "--codec x265 --pix-fmt yuv420p10le"
        losses.append(f"{info.bit_depth} bits a sample are stored as {depth}; {better} keeps them")
    if full is not None and chroma is not None and (chroma[0] > full[0] or chroma[1] > full[1]):
        wide = (name for name in formats if depth_of(name) >= min(info.bit_depth, depth) and has_chroma(name, full))
        source = "RGB" if is_rgb(info.pix_fmt) else f"chroma of {SAMPLING.get(full, 'its own')}"
        better = suggest_format(both or next(wide, None))
        loss = f"{source} is stored as {SAMPLING.get(chroma, 'less chroma')}; {better} keeps it"
        losses.append(Remark(loss) if is_delivery_codec(codec) else loss)  # players need 4:2:0
    if full is not None and chroma is None:
        losses.append("colour is lost: the pixel format holds grey only")
    return losses


def has_chroma(pix_fmt: str, full: tuple[int, int] | None) -> bool:
    """Return whether a format samples chroma at least as often as `full` has it."""
    own = sampling_of(pix_fmt)
    return full is None or (own is not None and own[0] <= full[0] and own[1] <= full[1])


def suggest_format(pix_fmt: str | None) -> str:
    """Return the option for a pixel format, or for lossless output where the codec has none that fits."""
    return f"--pix-fmt {pix_fmt}" if pix_fmt else "for an archive rather than a TV, --codec ffv1 with --format mkv"
