"""Translate a CRF and x264's preset names into the options of hardware encoders."""

import platform

PRESETS = ("ultrafast", "superfast", "veryfast", "faster", "fast", "medium", "slow", "slower", "veryslow", "placebo")
QP2LAMBDA = 118
"""FFmpeg's unit of `global_quality` under the flag `qscale`."""
AV1_SCALES = {"nvenc": 63, "amf": 255}
"""The worst quality of AV1 in these, where H.264 and HEVC have 51."""
KEYFRAME_INTERVAL = "250"
"""As x264's; VideoToolbox would get FFmpeg's general default of 12."""
NVENC_CEILINGS = (20_000_000, 240_000_000)
"""Between these the ceiling is a bit for each pixel: 62 Mbit/s at 1080p30, which level 4.1 allows."""
BITS_PER_PIXEL_AT_CRF_18 = 0.2
"""For an encoder without a constant-quality mode: 12 Mbit/s at 1080p30. As in x264, six steps of CRF halve it."""


def native_options(codec: str, options: dict[str, str], pixel_rate: int = 0) -> dict[str, str]:
    """Return the options as this encoder names them. Its own names are passed on, and win. pixel_rate: a second."""
    standard, _, api = codec.partition("_")
    if standard not in ("h264", "hevc", "av1"):
        return options
    others = dict(options)
    native = {"g": KEYFRAME_INTERVAL} if api == "videotoolbox" else {}
    if api == "nvenc" and pixel_rate and options.keys() & {"crf", "cq"}:  # else the driver chooses a low ceiling
        native["maxrate"] = str(min(max(pixel_rate, NVENC_CEILINGS[0]), NVENC_CEILINGS[1]))
    if "crf" in options and (quality := quality_options(standard, api, float(options["crf"]), pixel_rate)):
        native |= quality
        del others["crf"]
    if options.get("preset") in PRESETS and (speed := speed_options(api, options["preset"])):
        native |= speed
        del others["preset"]
    return native | others


def quality_options(standard: str, api: str, crf: float, pixel_rate: int) -> dict[str, str]:
    """Return the constant-quality mode of an API, or a bitrate where it has none."""
    if api == "videotoolbox" and platform.machine() == "x86_64":  # FFmpeg allows qscale only on Apple silicon
        bits_per_pixel = BITS_PER_PIXEL_AT_CRF_18 * 2 ** ((18 - crf) / 6)
        return {"b": str(round(bits_per_pixel * pixel_rate))}
    level = str(max(1, round(crf)))  # 0 means unset
    if standard == "av1" and api in AV1_SCALES:
        level = str(max(1, round(crf * AV1_SCALES[api] / 51)))
    return {
        "nvenc": {"rc": "vbr", "cq": level, "b": "0"},
        "qsv": {"global_quality": level},  # ICQ
        "amf": {"rc": "cqp", "qp_i": level, "qp_p": level} | ({"qp_b": level} if standard == "h264" else {}),
        "videotoolbox": {"flags": "+qscale", "global_quality": str(QP2LAMBDA * min(100, round(110 - 2 * crf)))},
    }.get(api, {})


def speed_options(api: str, preset: str) -> dict[str, str]:
    """Return the nearest preset of an API."""
    rank, medium = PRESETS.index(preset), PRESETS.index("medium")
    side = (rank >= medium) + (rank > medium)
    return {
        "nvenc": {"preset": ("p1", "p4", "p7")[side]},
        "qsv": {"preset": PRESETS[min(max(rank, 2), 8)]},  # veryfast to veryslow
        "amf": {"quality": ("speed", "balanced", "quality")[side]},
        "videotoolbox": {"prio_speed": "0" if side else "1"},
    }.get(api, {})
