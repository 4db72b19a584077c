"""Say before work what of a video stream itself the encoder cannot hold."""

from pathlib import Path

from image_core.errors import OutputError
from osediff_video.files.suffixes import FRAME_SUFFIXES
from osediff_video.media.side_data import CAPTIONS, FRAME_METADATA, SPHERICAL, STEREO, STEREO_TAG, TIME_CODE
from osediff_video.media.writing.captions import caption_codec
from osediff_video.options.encoding import Encoding
from osediff_video.types import VideoInfo

DYNAMIC = ("Dolby Vision", "HDR10+", "HDR Vivid")
HOLD_PROJECTION = (".mp4", ".m4v", ".mov", ".mkv", ".webm")


def unused_settings(encoding: Encoding, suffix: str, codec: str) -> list[str]:
    """Return a sentence on settings that the encoder has no use for; images are written without one."""
    given = [f"--{name}" for name in ("codec", "crf", "bitrate", "preset") if getattr(encoding, name) is not None]
    given += ["--encoder-option"] if encoding.options else []
    given += ["--tv"] if encoding.tv else []
    if suffix in ("", ".gif") and given:
        return [f"{', '.join(given)}: without effect on {'a GIF' if suffix else 'an image sequence'}"]
    if encoding.bitrate is not None and encoding.bitrate_for(codec) is None:
        return [f"--bitrate {encoding.bitrate}: without effect, {codec} has no such setting"]
    return []


def holds_captions(codec: str, suffix: str) -> bool:
    return suffix not in ("", ".gif") and caption_codec(codec) is not None


def extras_losses(info: VideoInfo, codec: str, suffix: str) -> list[str]:
    """Return a sentence for each thing that frames carry beside their images and that the result will not."""
    sentences = []
    for name in info.extras:
        if name == CAPTIONS:
            if not holds_captions(codec, suffix):
                holder = codec if suffix not in ("", ".gif") else "this format"
                sentences.append(
                    f"{name} are left out of the video, since {holder} holds none: a file gets CC1 and CC2 beside it; "
                    "x264, x265 and AV1 keep all"
                )
        elif info.projection and name in (SPHERICAL, STEREO, STEREO_TAG) and suffix in HOLD_PROJECTION:
            continue
        elif name == SPHERICAL and (info.projection or info.window):
            remedy = "it does not fit a cropped picture" if info.window else "write to .mp4 or .mkv to keep it"
            sentences.append(f"{name} is left out: {remedy}")
        elif name == TIME_CODE and info.timecode and suffix in (".mov", ".mp4", ".mkv"):
            continue  # the first one goes into the file as its time code
        elif name in (STEREO, STEREO_TAG) and STEREO_TAG in info.extras:
            if name == STEREO_TAG and suffix not in (".mkv", ".webm"):
                sentences.append(f"{name} is left out; write to .mkv or .webm to keep it")
        elif name.startswith(FRAME_METADATA):
            sentences.append(f"{name} is left out, such as dates, places and captions; osediff-video image keeps it")
        elif name.startswith(DYNAMIC):
            sentences.append(f"{name} is left out: players use the static HDR metadata")
        elif name.startswith("a second view"):
            sentences.append(f"{name} is left out: only the first is decoded and upscaled")
        else:
            sentences.append(f"{name} is left out: no encoder here writes it")
    return sentences


def frames_losses(info: VideoInfo, names: str) -> list[str]:
    """Return what frames of a folder lose in the format of their names. Raises OutputError for one never written."""
    from osediff_video.images import exr
    from osediff_video.images.encode import SIXTEEN_BIT

    suffix = Path(names).suffix.lower()
    if suffix not in FRAME_SUFFIXES:
        raise OutputError(f"{names}: frames cannot be written as {suffix}; expected one of {' '.join(FRAME_SUFFIXES)}")
    if suffix == ".exr":
        exr.check_writable(names)
    lost = []
    if info.bit_depth > 8 and suffix not in SIXTEEN_BIT:
        lost.append(f"{info.bit_depth} bits become 8, {suffix} holds no more; write .png or .tif to keep them")
    return lost
