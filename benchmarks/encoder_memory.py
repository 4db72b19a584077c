"""Measure an encoder's peak RAM for each number of threads, and whether its bits depend on them: JSON lines."""

import argparse
import hashlib
import json
import resource
from concurrent.futures import ProcessPoolExecutor
from fractions import Fraction
from pathlib import Path

import av

from osediff_video.media.writing.encoder import repeatable
from osediff_video.media.writing.encoder_threads import limit_threads
from osediff_video.options.encoding import Encoding

CLIP = Path(__file__).parents[1] / "samples/clip.mp4"


def encode_clip(codec: str, threads: int, height: int) -> dict[str, object]:
    options = Encoding().options_for(codec)
    if codec == "libx265":
        options["x265-params"] = f"{repeatable(codec)}:info=0"
    context = av.CodecContext.create(codec, "w")
    context.options = limit_threads(codec, options, threads)
    context.width = height * 16 // 9
    context.height = height
    context.pix_fmt = "yuv420p10le" if codec == "libsvtav1" else "yuv420p"
    context.time_base = Fraction(1, 25)
    before_kb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    packets = []
    with av.open(CLIP) as source:
        for frame in source.decode(video=0):
            frame.pict_type = 0
            packets += context.encode(frame)
    packets += context.encode(None)
    used_kb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss - before_kb
    return {
        "codec": codec,
        "threads": threads,
        "bytes_per_pixel": round(1024 * used_kb / (context.width * height)),
        "bits": hashlib.sha256(b"".join(map(bytes, packets))).hexdigest()[:12],
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("codecs", nargs="+", help="such as libsvtav1")
    parser.add_argument("--threads", nargs="+", type=int, default=[1, 2, 4, 8, 16, 32])
    parser.add_argument("--height", type=int, default=1080)
    given = parser.parse_args()
    with ProcessPoolExecutor(1, max_tasks_per_child=1) as pool:
        for codec in given.codecs:
            for threads in given.threads:
                print(json.dumps(pool.submit(encode_clip, codec, threads, given.height).result()), flush=True)


if __name__ == "__main__":
    main()
