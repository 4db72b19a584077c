"""Declare the settings of a video as a whole. Imports only the standard library, so that `--help` is instant."""

# ruff: noqa: RUF009 - `option` returns a field

import math
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Literal

from image_core.options import needs
from image_core.options.arguments import AnyPath, Converted
from image_core.options.given import RemembersArguments
from image_core.options.spec import (
    ENCODING,
    OUTPUT,
    PICTURE,
    READING,
    RESTORATION,
    SIZE,
    TEMPORAL,
    UNCERTAINTY,
    check_options,
    documented,
    option,
)
from image_core.options.upscale import MAX_DRAWS, Draws
from osediff_video.options.parsing import (
    AUTO_CROP,
    AUTO_SIZE,
    parse_aspect,
    parse_chroma_shift,
    parse_crop,
    parse_interpolation,
    parse_rate,
    parse_rotation,
    parse_size,
    parse_slowdown,
    parse_time,
    to_fraction,
)

Temporal = Literal["auto", "pixel", "latent", "off"]
Deinterlace = Literal["auto", "fields", "film", "on", "off"]
PipeFormat = Literal["matroska", "nut", "y4m"]

NO_TEMPORAL = {"temporal": "off"}
SKIPPING = ("auto", *range(2, 9))
WRITE_FILES = ("upscale", "plan", "watch")
TRIM = ("upscale", "plan", "probe")
WRITE_MAPS = ("upscale", "plan")
"""Commands that have the flags of some options."""


@documented
@dataclass(frozen=True)
class VideoOptions(RemembersArguments):
    """Hold the input and temporal settings of a video. Raises ValueError for a value out of range.

    from_preset: name of the bundled preset that these settings are based on. An unfinished job still resumes if an
        upgrade changes that preset.
    """

    # fmt: off
    size: Converted[str | None, int] = option(
        None, help="Output resolution, instead of --scale: auto (SD and 720p to 1080p, 1080p to 4K), 1080p, 4k, "
        "WIDTHxHEIGHT, or the short side in pixels. With auto, sources that fit within about 426x239 become 720p, "
        "and those within 284x159 are upscaled x4.",
        metavar="SIZE", choices=("auto",), group=SIZE, short_help=True, images=True,
    )
    start_s: Converted[Fraction | None, float | str] = option(
        None, help="Start time, in seconds or h:mm:ss.", label="Start", flag="--start",
        metavar="TIME", convert=parse_time, group=SIZE, short_help=True, commands=TRIM, in_presets=False,
    )
    end_s: Converted[Fraction | None, float | str] = option(
        None, help="End time, in seconds or h:mm:ss.", label="End", flag="--end",
        metavar="TIME", convert=parse_time, group=SIZE, short_help=True, commands=TRIM, in_presets=False,
    )
    deinterlace: Deinterlace = option(
        "auto", help="Deinterlacing: fields is double rate (bob), on is single rate, film is inverse telecine; auto "
        "detects which is needed.",
        group=READING, short_help=True,
    )
    keep_rotation: bool = option(
        False, help="Keep the rotation as metadata instead of rotating the frames, where the format has it.",
        group=READING, rare=True,
    )
    temporal: Temporal = option(
        "auto", help="Flicker reduction: pixel averages the model's results along the optical flow; latent also "
        "blends inside the model, which then runs on every frame. auto is latent for lite on a CUDA or ROCm GPU, "
        "else pixel.", group=TEMPORAL, needs=(needs.LATENT_BLEND,),
    )
    temporal_strength: float = option(
        0.7, help="Amount of flicker reduction: the weight of neighbouring frames in --temporal.",
        range=(0, 1), exclusive=True, group=TEMPORAL, per_scene=True, ignored_if=NO_TEMPORAL,
        needs=(needs.NETWORK, needs.FILTERING),
    )
    shots: Converted[str | None, AnyPath] = option(
        None, help="TOML file with settings for individual scenes.",
        metavar="FILE", group=TEMPORAL, rare=True, web=False, in_presets=False,
    )
    uncertainty: str | None = option(
        None, help="Folder for a map of per-pixel uncertainty of each frame.",
        metavar="FOLDER", group=UNCERTAINTY, rare=True, web=False, commands=WRITE_MAPS, in_presets=False,
        needs=(needs.LATENT,),
    )
    draws: int = option(
        Draws.count, help="Results that --uncertainty compares; the model runs once more for each.",
        range=(2, MAX_DRAWS), group=UNCERTAINTY, rare=True, web=False, commands=WRITE_MAPS, images=True,
    )
    seed: int = option(
        Draws.seed, help="Random seed for --draws.",
        range=(0, math.inf), group=UNCERTAINTY, rare=True, web=False, commands=WRITE_MAPS, images=True,
    )
    flow: str = option(
        "dis", help="Optical flow method for --temporal and --fuse: dis needs no weights, raft needs `models pull "
        "raft`, and a file holds other weights of RAFT.",
        metavar="dis|raft|FILE", group=TEMPORAL, rare=True, web=False, ignored_if=NO_TEMPORAL,
    )
    cuts: str = option(
        "auto", help="Scene changes: auto detects them, off assumes none, a file lists their times, one per line.",
        metavar="auto|off|FILE", group=TEMPORAL, rare=True, web=False,
    )
    fps: Converted[Fraction, float | str] = option(
        Fraction(25), help="Frame rate of an image sequence, such as 25 or 30000/1001. A video keeps its own.",
        metavar="RATE", convert=parse_rate, group=READING, rare=True, web=False,
    )
    pipe_format: PipeFormat = option(
        "matroska", help="Container for standard output.", group=ENCODING, rare=True, web=False, commands=("upscale",)
    )
    realtime: bool = option(
        False, help="Keep up with a live source on standard output: frames for which the model has no time are only "
        "resized.", group=OUTPUT, rare=True, web=False, commands=("upscale",), in_presets=False,
        needs=(needs.FRAMES, needs.DEADLINES, needs.NETWORK),
    )
    latency_s: float = option(
        0.5, help="Seconds that --realtime may write a frame after it is due.", range=(0.05, 60), flag="--latency",
        group=OUTPUT, rare=True, web=False, commands=("upscale",), in_presets=False, recorded=False,
    )
    strict: bool = option(
        False, help="Fail if anything would be lost; before the work, where possible.",
        group=OUTPUT, commands=(*WRITE_FILES, "probe"), recorded=False,
    )
    allow_damaged: bool = option(
        False, help="Accept a source that has lost a second or more of video, which otherwise fails. In an image "
        "sequence, replace an unreadable frame with the previous one, as is always done in a video.",
        group=READING, rare=True, in_presets=False, recorded=False,
    )
    fuse: bool | None = option(
        None, help="Multi-frame super-resolution: the restoration network also reads neighbouring frames. With "
        "sd21, it puts that network first. Needs --temporal.",
        unset="on with the lite models and best", group=TEMPORAL, web=False, before=False,
        needs=(needs.FUSION.when(True), needs.NETWORK),
    )
    record: bool = option(
        True, help="Write provenance metadata into the output: version, model and scale.",
        group=OUTPUT, web=False, commands=WRITE_FILES, images=True, recorded=False,
    )
    auto_size: bool = option(
        False, help="Where --size is not given, use auto, and --scale only for the default name of the result. "
        "Presets set it; the argument `scale` of a function overrides it.", group=SIZE, web=False, commands=(),
    )
    from_preset: str | None = field(default=None, compare=False)
    crop: str | None = option(
        None, help="Part of the upright picture to keep: auto removes black bars. 720x360+0+60 is 720 wide and 360 "
        "high, 0 from the left and 60 from the top.",
        metavar="auto|WxH+X+Y", choices=("auto", "none"), group=READING, short_help=True, images=True,
    )
    keep_date: bool = option(
        False, help="Give the output the modification time of the source file.",
        group=OUTPUT, rare=True, commands=WRITE_FILES, recorded=False,
    )
    reuse: bool = option(
        True, help="With the bundled models and best, keep the result for frames and regions that differ only by "
        "codec noise: faster on animation, lectures and fixed cameras.",
        label="Reuse still regions", group=TEMPORAL, rare=True, ignored_if=NO_TEMPORAL, before=False,
        needs=(needs.NETWORK, needs.FIRST_STAGE),
    )
    aspect: str | None = option(
        None, help="Aspect ratio of a source that looks stretched, such as 4:3, 16:9 or 2.35. It describes the whole "
        "upright frame, and replaces the tag. auto takes an untagged 720x480, 720x576 or 704-wide source as 4:3.",
        unset="as tagged", short_help=True,
        label="Aspect ratio", metavar="auto|W:H", choices=("auto", "4:3", "16:9", "none"), convert=parse_aspect,
        group=READING,
    )
    grain: float | Literal["auto"] | None = option(
        None, help="Fine luma grain to add last, as its deviation in 8-bit code values: about 1.5 hides waxy skin and "
        "foliage. Black bars and flat graphics get none; auto adds it only where live action is smooth.",
        unset="auto with best, else 0", range=(0, 10), rare=True, per_scene=True, before=0.0, stage="add grain",
    )
    guard: bool | None = option(
        None, help="Fidelity guard: put back what the model erased and noise cannot explain, such as rain and stars, "
        "and remove ghosts of moving objects.", unset="on with the lite models, best and --prefilter lite-x2",
        label="Fidelity guard", group=RESTORATION, per_scene=True, before=False, stage="put back erased content",
    )
    detail_every: int | Literal["auto"] | None = option(
        None, help="Run the model on every Nth frame only, and carry its detail to the others along the optical flow: "
        "faster. auto follows the motion. Not for the x2 models, nor the latent blend.",
        unset="auto with lite and best, else 1", range=(1, 8), group=TEMPORAL, rare=True, before=1,
        needs=(needs.NETWORK.when(*SKIPPING), needs.SKIPPING.when(*SKIPPING)),
    )
    interpolate: Converted[str | None, float] = option(
        None, help="Raise the frame rate, such as to 60 or by 2x. New frames are computed from the motion, up to 240 "
        "fps. Duplicate frames are replaced too.", unset="off", label="Frame interpolation", short_help=True,
        metavar="2x|RATE", choices=("2x", "3x", "4x", "50", "60", "none"), convert=parse_interpolation,
        group=SIZE, rare=True, stage="raise the frame rate", uses_cuts=True,
    )
    deinterlacer: Literal["auto", "network", "bwdif"] = option(
        "auto", help="What fills the missing lines of a field: the bundled network, or FFmpeg's bwdif, which is "
        "faster and leaves jagged edges. auto is bwdif with --model fast. --realtime always uses bwdif.",
        group=READING, rare=True, before="network", ignored_if={"deinterlace": "off"},
    )
    deflicker: bool = option(
        False, help="Steady the brightness and colour from frame to frame, as old film needs. Fades and flashes stay.",
        group=RESTORATION, rare=True, per_scene=True, stage="remove flicker", uses_cuts=True,
    )
    despot: bool = option(
        False, help="Remove dust, blotches, hairs and tape dropouts that appear on one frame and its duplicates.",
        group=RESTORATION, rare=True, per_scene=True, stage="remove dirt", uses_cuts=True,
    )
    stabilize: bool = option(
        False, help="Remove camera shake and gate weave, and keep pans. Zooms in by up to --max-zoom to hide borders.",
        group=RESTORATION, rare=True, per_scene=True, stage="stabilize", uses_cuts=True,
    )
    slow_motion: Converted[str | None, float] = option(
        None, help="Make the video this many times as long, up to 16, at the same frame rate. Audio is time-stretched "
        "without changing pitch; subtitles and chapters are retimed.", unset="off",
        metavar="FACTOR", choices=("2", "4", "8", "none"), convert=parse_slowdown, group=SIZE, rare=True,
        stage="slow down", uses_cuts=True,
    )
    chroma_shift: str | None = option(
        None, help="Move the colour X pixels right and Y down, back onto its edges; a tape usually needs negative "
        "values. auto measures them.", unset="off",
        metavar="auto|X,Y", choices=("auto", "none"), convert=parse_chroma_shift, group=RESTORATION, rare=True,
        stage="align colour",
    )
    dedot: bool = option(
        False, help="Remove the dot crawl and rainbows of composite video, NTSC or PAL, where the picture is still.",
        label="Remove dot crawl", group=RESTORATION, rare=True, per_scene=True,
        stage="remove dot crawl", uses_cuts=True,
    )
    audio: Literal["copy", "aac"] = option(
        "copy", help="Audio: copy keeps it wherever the container can hold it; aac converts it for any TV or browser.",
        label="Audio format", group=ENCODING, rare=True, commands=(*WRITE_FILES, "probe"), recorded=False,
    )
    keep_names: bool | None = option(
        None, help="Give the frames of an image sequence the names and the format of their sources, also of JPEG and "
        "with a pattern as output. Turn it off to number them from 1.",
        unset="on; JPEG becomes PNG, a pattern gets their numbers, and new frames are numbered from 1",
        group=OUTPUT, rare=True, web=False, commands=("upscale", "plan"), in_presets=False, before=False,
    )
    max_zoom: float = option(
        15.0, help="The most that --stabilize zooms in, in percent. Shake that needs more is reduced, not removed.",
        range=(1, 15), metavar="PERCENT", group=RESTORATION, rare=True, ignored_if={"stabilize": False},
    )
    rotate: Converted[str | None, int] = option(
        None, help="Turn the picture clockwise by so many degrees, from how it is shown now. A crop describes the "
        "turned picture.", unset="off", metavar="90|180|270", choices=("90", "180", "270", "none"),
        convert=parse_rotation, group=PICTURE, images=True,
    )
    input_matrix: Literal["auto", "bt601", "bt709", "bt2020"] = option(
        "auto", help="Colour matrix of a video whose tag is wrong, so that reds and greens look off.",
        group=READING, rare=True,
    )
    input_range: Literal["auto", "limited", "full"] = option(
        "auto", help="Range of a video whose tag is wrong: limited if it looks washed out, full if its shadows and "
        "highlights are cut off.", group=READING, rare=True,
    )
    # fmt: on

    @property
    def framing(self) -> VideoOptions:
        """Return only the options that decide what the frames of a source show."""
        names = "rotate", "crop", "aspect", "input_matrix", "input_range"
        return VideoOptions(deinterlace="off", **{name: getattr(self, name) for name in names})

    @property
    def slowdown(self) -> Fraction:
        """Return how many times as long as the source the result is."""
        return Fraction(self.slow_motion or 1).limit_denominator(100)

    @property
    def interpolates(self) -> bool:
        """Return whether `interpolate` or `slow_motion` asks for new frames."""
        return bool(self.interpolate) or self.slowdown > 1

    @property
    def repairs_film(self) -> bool:
        """Return whether `deflicker`, `despot` or `stabilize` is on."""
        return self.deflicker or self.despot or self.stabilize

    @property
    def can_carry_detail(self) -> bool:
        """Return whether no option needs the model on every frame, or the temporal blend."""
        return self.temporal in ("auto", "pixel") and self.flow == "dis" and not (self.realtime or self.uncertainty)

    @property
    def needs_torch(self) -> bool:
        """Return whether these settings need PyTorch with any model."""
        return bool(torch_settings(self))

    def __post_init__(self) -> None:
        if type(self.size) is int:  # a short side
            object.__setattr__(self, "size", str(self.size))
        check_options(self)
        for name in ("start_s", "end_s", "fps"):
            if isinstance(value := getattr(self, name), float) and math.isfinite(value):
                object.__setattr__(self, name, to_fraction(value))
        if isinstance(self.fps, int):  # a time base is 1 / fps
            object.__setattr__(self, "fps", Fraction(self.fps))
        if self.fuse and (self.temporal == "off" or self.realtime):
            raise ValueError("fuse needs the optical flow of the temporal blend, and more time than realtime has")
        if self.detail_every not in (None, 1) and not self.can_carry_detail:
            raise ValueError("detail_every needs temporal pixel and flow dis, without realtime and uncertainty")
        if not 0 < self.fps <= 1000:
            raise ValueError(f"fps must be above 0, up to 1000, got {float(self.fps):g}")
        Draws(self.draws, self.seed)
        if self.latency_s != VideoOptions.latency_s and not self.realtime:
            raise ValueError("latency_s does nothing without realtime; add that, or leave it out")
        if self.realtime and (self.temporal == "latent" or self.uncertainty):
            raise ValueError("realtime has no time for temporal latent or uncertainty; leave it or them out")
        if self.realtime and self.interpolates:
            raise ValueError("realtime cannot wait for the later frames that interpolate and slow_motion need")
        if self.realtime and self.repairs_film:
            raise ValueError("realtime cannot wait for the later frames that deflicker, despot and stabilize need")
        if self.realtime and self.dedot:
            raise ValueError("realtime cannot wait for the later frames that dedot needs")
        if (self.start_s or 0) < 0:
            raise ValueError(f"start must not be negative, got {float(self.start_s or 0):g} s")
        if self.end_s is not None and self.end_s <= (self.start_s or 0):
            raise ValueError(f"end ({float(self.end_s):g} s) must be after start ({float(self.start_s or 0):g} s)")
        if self.size is not None:
            parse_size(self.size, 100, 100)
        if self.crop not in (None, AUTO_CROP):
            parse_crop(str(self.crop), " or auto")

    @property
    def effective_size(self) -> str | None:
        """Return the size of the result; None where the scale decides."""
        return self.size or (AUTO_SIZE if self.auto_size else None)


def torch_settings(options: VideoOptions) -> list[str]:
    """Return the flags of the given settings that need torch with any model."""
    given = {
        "--temporal latent": options.temporal == "latent",
        "--uncertainty": options.uncertainty,
        "--flow with RAFT": options.flow != "dis" and options.temporal != "off",
    }
    return [flag for flag, is_given in given.items() if is_given]
