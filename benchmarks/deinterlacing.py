"""Measure the learned deinterlacer against FFmpeg's bwdif at field rate, on clips that were not trained on.

quality: PSNR gains by clip, also of yadif and w3fdif. upscaled: after lite-x2, and how auto would change.
faults: bad input. sheets: shuffled crops of real interlaced video, and their key. speed: the preset vhs, in turns.
"""

import argparse
import json
import random
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Any

import av
import cv2
import numpy as np

from benchmarks.against_checkout import HERE, measure_run
from image_core.device.own_process import keep_memory
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from osediff_video.media.interlace.frames import buffer_arguments, chain, pulled, woven
from osediff_video.media.interlace.learned.network import FieldNetworks
from osediff_video.media.interlace.refinement import refine_field, view_samples
from osediff_video.pipeline.damage import estimate
from osediff_video.sources.open import open_source
from osediff_video.stages.deinterlace import Deinterlace

LARGE = {
    "dog": "video/clips/sam2_01*", "blocks": "video/clips/sam2_03*", "juggle": "video/clips/sam2_05*",
    "bunny": "video/clips/*bunny*", "calendar": "bench/Vid4/calendar*", "foliage": "bench/Vid4/foliage*",
    "blinds": "video/old/*blinds*", "pixel7": "video/io/*pixel7*", "h265": "video/io/*video-h265*",
}  # fmt: skip
CLIPS = LARGE | {name: f"video/old/shaky_{name}*" for name in ("fountain", "street", "walking")}
CLIPS |= {
    "dog walk": "video/real/home_dog*", "corridor": "video/real/cctv_corridor*", "holland": "video/real/film*",
    "sowt": "video/io/*sowt*", "edit list": "video/io/*sample_edit_list.*",
}  # fmt: skip
REAL = ("video/old/interlaced_*", "video/real/tv_*")
READ, FIELDS, SCORED = 60, 14, range(4, 10)
"""The last of the frames that are read become fields. The design was chosen on the 15th frame of the first 12 clips."""

SOFT = "gblur", "sigma=0.01:sigmaV=0.5"
PEERS = {"bwdif": "send_field:tff", "yadif": "send_field:tff", "w3fdif": "parity=tff"}
CROP, ZOOM = (96, 128), 4

Frames = Sequence[av.VideoFrame]
Row = dict[str, Any]


def filter_frames(frames: Frames, *filters: tuple[str, str]) -> list[av.VideoFrame]:
    graph = chain(buffer_arguments(frames[0]), *filters)
    for number, frame in enumerate(frames):
        frame.pts = number
        graph.vpush(frame)
    graph.vpush(None)
    return list(pulled(graph))


def read_truth(data: Path, clip: str, width: int = 720, crop: str = "384:288") -> list[av.VideoFrame]:
    with av.open(next(data.glob(CLIPS[clip]))) as container:
        frames = list(islice(container.decode(video=0), READ))[-FIELDS:]
    scale = f"min(iw,{width}):-2:flags=bicubic:out_range=tv:out_color_matrix=bt601"
    return filter_frames(frames, ("scale", scale), ("format", "yuv420p"), ("crop", crop))


def interlace_frames(truth: Frames) -> list[av.VideoFrame]:
    return list(map(woven, truth[::2], truth[1::2]))


def read_frames(path: Path) -> list[av.VideoFrame]:
    with av.open(path) as container:
        return list(container.decode(video=0))


def encode_mpeg2(frames: Frames, path: Path) -> list[av.VideoFrame]:
    with av.open(path, "w") as container:
        stream: Any = container.add_stream("mpeg2video", 25, {"flags": "+ildct+ilme", "qmin": "3", "qmax": "3"})
        stream.codec_context.width = frames[0].width
        stream.codec_context.height = frames[0].height
        stream.codec_context.thread_count = 1
        for frame in (*filter_frames(frames, ("setfield", "tff")), None):
            container.mux(stream.encode(frame))
    return read_frames(path)


def run_network(frames: Frames, networks: FieldNetworks, first: str = "tff") -> list[av.VideoFrame]:
    return [refine_field(dict(enumerate(frames)), field, first, frames[0], networks) for field in SCORED]


def take_scored(frames: Frames) -> list[av.VideoFrame]:
    return [frames[field] for field in SCORED]


def compare_results(result: Frames, bwdif: Frames, truth: Frames) -> Row:
    """Return the mean gains in dB, and the ratio of the error's RMS change from field to field."""

    def measure(frames: Frames, planes: slice) -> np.ndarray:
        made, true = (np.array([view_samples(one)[planes] for one in part], float) for part in (frames, truth))
        return (made - true).reshape(len(made), -1)

    row = {}
    for name, planes in (("chroma", np.s_[1:]), ("luma", np.s_[:1])):
        errors = [measure(frames, planes) for frames in (result, bwdif)]
        ours, theirs = (np.square(one).mean(1) + 0.05 for one in errors)
        row[name] = 10 * np.log10(theirs / ours).mean()
    ours, theirs = (np.diff(one, axis=0).std() + 1e-6 for one in errors)
    return row | {"twitter": ours / theirs}


def measure_quality(data: Path, work: Path) -> Iterator[Row]:
    networks = FieldNetworks()
    for clip in CLIPS:
        sharp, row = read_truth(data, clip), dict[str, Any](clip=clip)
        soft = filter_frames(sharp, SOFT)
        coded = encode_mpeg2(interlace_frames(soft), work / "in.mkv")
        for name, truth, frames in (("mpeg2", soft, coded), ("raw", sharp, interlace_frames(sharp))):
            peers = {peer[0]: take_scored(filter_frames(frames, peer)) for peer in PEERS.items()}
            if frames is coded:  # what the same encoder leaves of a source that was never interlaced
                peers["progressive"] = take_scored(encode_mpeg2(list(map(woven, soft, soft)), work / "in.mkv"))
            against = peers.pop("bwdif"), take_scored(truth)
            row |= {
                f"{name} {key}": one for key, one in compare_results(run_network(frames, networks), *against).items()
            }
            row |= {f"{name} {peer}": compare_results(one, *against)["luma"] for peer, one in peers.items()}
        yield row


def measure_faults(data: Path, work: Path) -> Iterator[Row]:
    """Yield gains in luma. A still scene is compared with its woven frames."""
    networks, rng = FieldNetworks(), np.random.default_rng(0)
    for clip in list(CLIPS)[::2]:
        truth, row = filter_frames(read_truth(data, clip), SOFT), dict[str, Any](clip=clip)
        still = [truth[0]] * FIELDS
        shots = dict.fromkeys(("wrong order", "dropouts", "lost frame"), truth) | {
            "cut": truth[:7] + filter_frames(truth[7:], ("hflip", ""), ("negate", "")),
            "progressive": [truth[field // 2] for field in range(FIELDS)],
            "still": still,
            "noisy still": filter_frames(still, ("noise", "c0s=6:c0f=t")),
        }
        for name, shot in shots.items():
            frames, first = interlace_frames(shot), "bff" if name == "wrong order" else "tff"
            for number, y, x in rng.integers((len(frames), 288, 384), size=(40 * (name == "dropouts"), 3)):
                view_samples(frames[number])[0][y, x : x + 80] = 235
            frames = encode_mpeg2(frames, work / "in.mkv")
            wanted = [frames[one // 2] if "still" in name else shot[one ^ (first == "bff")] for one in range(FIELDS)]
            if name == "lost frame":
                frames[3], wanted[6:8] = frames[2], wanted[4:6]
            bwdif = take_scored(filter_frames(frames, ("bwdif", f"send_field:{first}")))
            row[name] = compare_results(run_network(frames, networks, first), bwdif, take_scored(wanted))["luma"]
        yield row


def measure_upscaled(data: Path, work: Path) -> Iterator[Row]:
    model, source, target = load_upscaler("lite-x2", UpscaleOptions(2)), work / "in.mkv", work / "out.mkv"
    assert model.estimator is not None
    for clip in LARGE:
        truth, results = read_truth(data, clip, 1440, "640:480"), []
        encode_mpeg2(interlace_frames(filter_frames(truth, ("scale", "320:240:flags=bicubic"), SOFT)), source)
        for name in ("network", "bwdif"):
            video = VideoOptions(deinterlace="fields", deinterlacer=name)
            upscale(
                source, target, model=model, video=video, encoding=Encoding("ffv1", pix_fmt="yuv420p"), overwrite=True
            )
            results.append(read_frames(target)[4:12])
        pair = list(islice(open_source(source, video)[0].frames(), 6, 8))
        before, after = (estimate(model.estimator, one) for one in (pair, list(Deinterlace().run(iter(pair)))))
        changes = zip(before._fields, np.subtract(after, before), strict=True) if before and after else ()
        yield {"clip": clip} | compare_results(results[0], results[1], truth[4:12]) | dict(changes)


def write_sheets(data: Path, folder: Path) -> None:
    """Write three consecutive fields, a row for each method, of the two places with most moving detail in each clip."""
    key = {}
    for path in sorted(path for pattern in REAL for path in data.glob(pattern)):
        rough = list(islice(open_source(path, VideoOptions(deinterlace="fields"))[0].frames(), 30))[-7:-4]
        methods = {"bwdif": rough, "network": list(Deinterlace().run(iter(rough)))}
        first, last = (rough[number].image[..., 1].astype(np.float32) for number in (0, 2))
        energy = cv2.blur(
            np.minimum(abs(first - last), abs(cv2.Sobel(first, -1, 0, 1, ksize=1))), CROP[::-1], None, (0, 0)
        )
        energy = energy[: -CROP[0], : -CROP[1]]
        for name in (f"{path.stem}_1", f"{path.stem}_2"):
            y, x = divmod(int(energy.argmax()), energy.shape[1])
            energy[max(0, y - CROP[0]) : y + CROP[0], max(0, x - CROP[1]) : x + CROP[1]] = 0
            key[name] = random.sample(list(methods), 2)
            rows = [[one.image[y : y + CROP[0], x : x + CROP[1], ::-1] for one in methods[of]] for of in key[name]]
            sheet = cv2.resize(np.vstack([np.hstack(row) for row in rows]), None, None, ZOOM, ZOOM, cv2.INTER_CUBIC)
            cv2.imwrite(str(folder / f"{name}.png"), sheet)
    print(json.dumps(key))


def measure_speed(data: Path, work: Path) -> Iterator[Row]:
    for clip in ("old/interlaced_digital8.dv", "old/interlaced_trees.mp4", "real/tv_interlaced_studio.ts"):
        words = [
            str(data.resolve() / "video" / clip),
            "--preset-file",
            "vhs",
            "--end",
            "0.6",
            "-o",
            str(work / "out.mkv"),
        ]
        turns = ("network", "bwdif", "bwdif", "network")
        runs = np.array([measure_run(HERE, [*words, "--overwrite", "--deinterlacer", name]) for name in turns])
        yield {"clip": clip} | dict(
            zip(("cpu", "wall", "memory"), (runs[0] + runs[3]) / (runs[1] + runs[2]), strict=True)
        )


def print_rows(rows: Iterable[Row], digits: int = 2) -> None:
    """Print each row as it comes, then the mean, the median and the extremes."""
    seen = []
    for row in rows:
        print(json.dumps({"clip": row.pop("clip")} | {key: round(one, digits) for key, one in row.items()}), flush=True)
        seen.append(row)
    for summary in (np.mean, np.median, np.min, np.max):
        values = {key: round(summary([row[key] for row in seen if key in row]), digits) for key in seen[0]}
        print(json.dumps({"clip": summary.__name__} | values))


def main() -> None:
    parts = {"quality": measure_quality, "upscaled": measure_upscaled, "faults": measure_faults, "speed": measure_speed}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=[*parts, "sheets"])
    parser.add_argument("--data", type=Path, required=True)
    parser.add_argument("--sheets", type=Path, default=Path(), metavar="FOLDER")
    given = parser.parse_args()
    keep_memory()
    if given.part == "sheets":
        write_sheets(given.data, given.sheets)
        return
    with tempfile.TemporaryDirectory() as work:
        print_rows(parts[given.part](given.data, Path(work)))


if __name__ == "__main__":
    main()
