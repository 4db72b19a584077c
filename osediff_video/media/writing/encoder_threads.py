"""Keep an encoder to its process's share of the cores. Left alone, it sizes itself for the whole machine."""

from bisect import bisect_left
from collections.abc import Mapping

SVT_LEVEL_CORES = (1, 2, 5, 11, 23)
"""The most cores for which SVT-AV1 chooses each level of parallelism; level 6 is for more."""

MOST_FFMPEG_THREADS = 16  # as FFmpeg chooses by itself

X265_LOOKAHEAD_THREADS = 3
"""With more, x265's lookahead works in batches, which changes the bits. So it gets threads of its own."""

SVT_LEVEL_BYTES = (245, 330, 465, 530, 595, 660)
X264_BYTES = 160
X264_THREAD_BYTES = 10
X265_BYTES = 200
X265_THREAD_BYTES = 10
"""The approximate RAM of an encoder for each pixel, at its default preset; see `benchmarks.encoder_memory`."""

X264_USUAL_THREADS = 4
"""`X264_BYTES` includes these; each further thread adds `X264_THREAD_BYTES`."""


def estimate_encoder_bytes(codec: str, options: Mapping[str, str], threads: int) -> int:
    """Return an encoder's RAM for each pixel; 0 if it was not measured. threads: the process's share of the cores."""
    if codec == "libx264":
        fixed = options.get("threads", "")
        count = int(fixed) if fixed.isdecimal() else threads
        return X264_BYTES + X264_THREAD_BYTES * max(0, count - X264_USUAL_THREADS)
    if codec == "libsvtav1":
        return SVT_LEVEL_BYTES[choose_svt_level(threads) - 1]
    if codec == "libx265":
        return X265_BYTES + X265_THREAD_BYTES * min(threads, 16)  # not measured beyond
    return 0


def choose_svt_level(threads: int) -> int:
    return 1 + bisect_left(SVT_LEVEL_CORES, threads)


def limit_threads(codec: str, options: Mapping[str, str], threads: int) -> dict[str, str]:
    """Return the options with a limit that changes no pixel. Given options win, as do x264's fixed threads."""
    if codec == "libsvtav1":
        return prepend_parameter(options, "svtav1-params", f"lp={choose_svt_level(threads)}")
    if codec == "libx265":
        lookahead = min(X265_LOOKAHEAD_THREADS, threads // 4)
        return prepend_parameter(options, "x265-params", f"pools={threads}:lookahead-threads={lookahead}")
    return {"threads": str(min(threads, MOST_FFMPEG_THREADS)), **options}


def prepend_parameter(options: Mapping[str, str], key: str, parameter: str) -> dict[str, str]:
    return {**options, key: ":".join(filter(None, (parameter, options.get(key))))}
