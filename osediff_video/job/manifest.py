"""Record what a job was begun with: everything that decides a bit of its result."""

import json
import platform
import re
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field, replace
from itertools import filterfalse
from pathlib import Path
from typing import TYPE_CHECKING, Any

from image_core.errors import OutputError
from image_core.models.download.raft import locate_raft
from image_core.options.upscale import UpscaleOptions
from image_core.storage.files import sha256
from osediff_video.files.suffixes import HOLD_ROTATION
from osediff_video.job.encoder_pace import encoder_for_device
from osediff_video.job.preset import bundled_preset
from osediff_video.migrations.settings import migrate_manifest
from osediff_video.migrations.weights import map_former_digest
from osediff_video.options.encoding import Encoding
from osediff_video.options.specs import option_specs
from osediff_video.options.video import VideoOptions
from osediff_video.planning.method import choose_compile, name_gpu, resolve_temporal
from osediff_video.planning.plan import VideoPlan, get_detected
from osediff_video.shots.overrides import choose_detail_every, is_multi_frame
from osediff_video.sources.detected import Detected
from osediff_video.stage import Stage

if TYPE_CHECKING:
    from image_core.upscalers.interface import Upscaler

UNDECISIVE = {"notes", "losses", "siting", "source_color", "background", "template"}
UNDECISIVE |= {spec.name for spec in option_specs() if not spec.recorded}
"""Settings that say what is reported, follow from others, or are recorded as `computation` or with the model."""

TAKEN_OVER = {"threads", "workload"}
"""Parts of a computation that a resumed job can have as they were."""

VERSIONS = {"torch", "opencv", "av", "kernel", "gpu"}
"""Parts of a computation that an upgrade changes. A job goes on with others, which is said; new ones go in here too."""

ASKED = ("codec", "pix_fmt", "frames", "bitrate", "tv")
"""What can be asked of an encoder, besides its options."""

DERIVED = ("width", "height", "sample_aspect_ratio", "color")
"""What follows from the source and other settings, by rules that a release may correct: a job keeps its own."""

TIMING = {"rate", "time_base", "segment_frames"}
"""What follows from the source and the options, by detection that a release may improve."""

FRACTIONS = ("start_s", "end_s", "fps")
"""Settings that are stored as text, or as a number where Python was given an int."""

DEFAULTS: dict[str, Any] = json.loads(
    json.dumps(asdict(UpscaleOptions()) | asdict(VideoOptions()), default=str)  # as settings are stored
)


@dataclass(frozen=True)
class Manifest:
    """Hold what decides the result, in JSON's types.

    settings: what the user asked for, the model and the encoder. computation: what computes it, since the same sums in
    another order round otherwise: kind of device, version of torch, the CPU's instruction set, threads of
    each worker, workload; on a CPU only tiles count of it.
    usual: names of the settings that the user left to the program, those of the encoder as "option NAME". A resumed job
    keeps what it began with there, so that a release may choose otherwise.
    detected: None where it is not known yet.
    digests: by which the migration recognises the model in stored work. has_user_code: as in `ResultRecord`.
    These two are not stored.
    """

    settings: dict[str, Any]
    computation: dict[str, Any]
    usual: tuple[str, ...] = ()
    detected: Detected | None = None
    digests: dict[str, str] = field(default_factory=dict)
    has_user_code: bool = False

    def stored_values(self) -> dict[str, Any]:
        """Return what both a job and a finished result store of it."""
        return {"settings": self.settings, "computation": self.computation, "usual": sorted(set(self.usual))}

    def changes(self, now: Manifest, mixed: bool = False, upgraded: bool = False) -> list[str]:
        """Describe what differs in `now`, except what a resumed job takes over.

        mixed: what computes may differ. upgraded: its versions may.
        """
        settings = [change(*changed) for changed in self.changed_settings(now)]
        free = TAKEN_OVER | (VERSIONS if upgraded else set())
        return settings + ([] if mixed else differences(self.computation, now.computation, free))

    def changed_settings(self, now: Manifest) -> list[tuple[str, Any, Any]]:
        """Return the name, the former and the present value of each setting that differs and is not taken over."""
        before, after = flat(self.settings), flat(now.settings)
        changed = []
        for name in sorted((before.keys() | after.keys()) - self.left_to_preset(now) - {"from_preset"}):
            old, new = before.get(name), after.get(name)
            is_left = (name in self.usual or name not in before) and (name in now.usual or name not in after)
            if name in DERIVED:
                is_left = name in now.usual
            if name in FRACTIONS:
                is_left = is_left or str(old) == str(new)
            if name == "stages" and all(one and one[-1][0] == "Interpolation" for one in (old, new)):
                is_left = before[name][:-1] == after[name][:-1]  # a release may replace its weights
            if name == "model":
                is_left = extract_weights(str(old)) == extract_weights(str(new))
            if old != new and not is_left:
                changed.append((name, old, new))
        return changed

    def left_to_preset(self, now: Manifest) -> set[str]:
        """Return the settings that both leave to the same bundled preset, which a release may have changed."""
        former = self.settings.get("from_preset")
        present = now.settings.get("from_preset")
        if former is None or present is None or former["name"] != present["name"]:
            return set()
        names = former["settings"].keys() | present["settings"].keys()
        return {name for name in names if self.follows(former, name) and now.follows(present, name)}

    def follows(self, preset: Mapping[str, Any], name: str) -> bool:
        """Return whether a setting is what a preset says, or the default where that says nothing."""
        values = flat(self.settings)
        if name in values and name in preset["settings"]:
            return bool(values[name] == preset["settings"][name])
        return name not in values or name in self.usual

    def has_older_kernel(self, now: Manifest) -> bool:
        """Return whether the kernel was upgraded. In an updated checkout, the package's version may not show it."""
        old, new = (str(manifest.computation.get("kernel")).partition(" ")[0] for manifest in (self, now))
        return old.isdecimal() and new.isdecimal() and int(old) < int(new)

    def is_of_another_release(self, now: Manifest) -> bool:
        """Return whether all that differs was not for the user to say: facts of the source, or a model's weights."""
        changed = self.changed_settings(now)
        return bool(changed) and all(
            name not in DEFAULTS and name not in (*ASKED, "stages") and not name.startswith("option ")
            if name != "model"
            else old.split(" ")[0] == new.split(" ")[0]
            for name, old, new in changed
        )

    def upgrades(self, now: Manifest) -> list[str]:
        """Describe which versions differ in `now`, and what that does to the frames."""
        versions = differences(self.computation, now.computation, self.computation.keys() - VERSIONS)
        return [f"{version}: frames may differ from the finished ones in the last bit" for version in versions]

    def with_bitrate_of(self, now: Manifest) -> Manifest:
        """Return it with the bitrate and encoder options of `now`, where both have a bitrate and the same encoder.

        The segments of such a job are an intermediate that depends on neither.
        """
        before, after = self.settings, now.settings
        is_alike = before.get("bitrate") and after.get("bitrate") and before["codec"] == after["codec"]
        if not is_alike or not any(is_of_final_encode(name) for name, _, _ in self.changed_settings(now)):
            return self
        usual = (*filterfalse(is_of_final_encode, self.usual), *filter(is_of_final_encode, now.usual))
        return replace(self, settings=before | {name: after[name] for name in ("bitrate", "options")}, usual=usual)

    def completed(self, now: Manifest) -> Manifest:
        """Return it with what was not recorded yet when it was written."""
        computation = now.computation | self.computation
        detected = self.detected or now.detected
        return replace(self, computation=computation, detected=detected, has_user_code=now.has_user_code)


def read_result_manifest(stored: dict[str, Any] | str, now: Manifest | None = None) -> Manifest | None:
    """Return the manifest in a result's record in today's form, if it has one. now: as in `read_record`."""
    if isinstance(stored, str):
        return None
    now = now or Manifest({}, {})
    values, _ = migrate_manifest(stored, now.settings, now.digests)
    return Manifest(values["settings"], values["computation"], tuple(values["usual"]))


def has_result_settings(stored: dict[str, Any] | str, plan: VideoPlan, now: Manifest) -> bool:
    """Return whether a finished result has the settings of a job."""
    before = read_result_manifest(stored, now)
    if before is None:
        return False
    ignored = TIMING if plan.suffix in HOLD_ROTATION else TIMING | {"keep_rotation"}
    for name, old, new in before.changed_settings(now):
        # the precision that "auto" takes depends on the machine and on the release
        is_same_model = name == "model" and drop_precision(old) == drop_precision(new)
        may_be_automatic = name == "temporal" and name in now.usual and old == "pixel"
        if name not in ignored and not is_same_model and not may_be_automatic:
            return False
    return True


def drop_precision(model: str) -> str:
    return re.sub(r" b?float\d+", "", extract_weights(model))


def differences(before: Mapping[str, Any], now: Mapping[str, Any], free: set[str]) -> list[str]:
    """Describe what of a computation differs, but for what is free to, or was not recorded yet."""
    names = sorted((before.keys() & now.keys()) - free)
    return [change(name, before[name], now[name]) for name in names if before[name] != now[name]]


def is_of_final_encode(name: str) -> bool:
    return name == "bitrate" or name.startswith("option ")


def change(name: str, old: object, new: object) -> str:
    is_short = all(len(str(value)) < 40 for value in (old, new))
    return f"{name} was {old}, is {new}" if is_short else f"{name} differs"


def flat(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings with each option of the encoder by itself."""
    options = {f"option {name}": value for name, value in settings.get("options", ())}
    return {name: value for name, value in settings.items() if name != "options"} | options


def extract_weights(model: str) -> str:
    """Return what tells models apart in `Upscaler.identity`, without their names and the version of an engine."""
    return re.sub(r"^.*? (?=[0-9a-f]{16} )|(?<=[a-z\d]) \d+(\.\d+)+$", "", model)


def build_manifest(plan: VideoPlan, upscaler: "Upscaler") -> Manifest:
    """Return what decides the result of `plan`. Raises OutputError for a file of settings that cannot be read."""
    is_automatic = plan.options.temporal == "auto"
    plan = resolve_temporal(plan, upscaler)
    images, video = asdict(upscaler.options), asdict(plan.options)
    encoder = asdict(replace(encoder_for_device(plan, upscaler.is_on_gpu), template=None))
    values = {**images, **video, **encoder, "model": upscaler.identity, "segment_frames": plan.segment_frames}
    values["flow"] = str(locate_raft(values["flow"]))
    for name in ("cuts", "flow", "shots", "faces"):  # what a file says counts, not its name
        if values[name] and Path(values[name]).is_file():
            try:
                values[name] = sha256(Path(values[name]))
            except OSError as error:
                raise OutputError(f"{values[name]}: cannot be read ({error})") from error
    values["fuse"] = is_multi_frame(plan.options, upscaler)  # whatever another machine would choose
    values["detail_every"] = choose_detail_every(plan.options, upscaler)
    values["compile"] = choose_compile(plan, upscaler)
    values["from_preset"] = bundled_preset(plan.options.from_preset)
    stages = list(filter(None, (*plan.stages, plan.interpolation)))
    values |= {"stages": [stage_record(stage) for stage in stages]} if stages else {}
    decisive = {name: value for name, value in values.items() if name not in UNDECISIVE}
    settings = json.loads(json.dumps(decisive, default=str))
    computation = {
        **describe_computation(upscaler, upscaler.uses_torch or plan.options.needs_torch or bool(images["faces"])),
        "threads": upscaler.scheduler.layout_for(*plan.upscaled_size).threads,
        "workload": asdict(upscaler.scheduler.workload_for(*plan.upscaled_size)),
    }
    usual = list_defaults(settings)
    usual += ["temporal"] if is_automatic else []
    usual += [name for name in ("fuse", "detail_every", "compile") if (images | video)[name] is None]
    usual += list_encoder_defaults(plan.encoding, plan.encoder.options)
    # the source's own colour tags are no choice: read otherwise, they would change the colours in mid-video
    usual += [name for name in DERIVED if name != "color" or plan.encoder.color != plan.info.color]
    has_user_code = bool(plan.stages) or upscaler.has_user_code
    return Manifest(settings, computation, tuple(usual), get_detected(plan), map_former_digest(upscaler), has_user_code)


def describe_options(options: VideoOptions) -> Manifest:
    """Return the part of a manifest that is known before the source is opened."""
    values = asdict(options) | {"from_preset": bundled_preset(options.from_preset)}
    settings = json.loads(json.dumps(values, default=str))
    return Manifest(settings, {}, tuple(list_defaults(settings)))


def list_defaults(settings: Mapping[str, Any]) -> list[str]:
    return [name for name, value in settings.items() if name in DEFAULTS and value == DEFAULTS[name]]


def stage_record(stage: Stage) -> list[Any]:
    """Return the name, the options and the hashes of the weights of a user's stage. Raises OutputError."""
    try:
        return [stage.name, dict(stage.options), [sha256(Path(file)) for file in stage.files]]
    except OSError as error:
        raise OutputError(f"the weights of the stage {stage.name} cannot be read ({error})") from error


def list_encoder_defaults(encoding: Encoding, options: Iterable[tuple[str, str]]) -> list[str]:
    """Return which settings of the encoder the user left to the program."""
    asked = {"crf": encoding.crf, "preset": encoding.preset, "b": encoding.bitrate, **encoding.options}
    chosen = [f"option {name}" for name, _ in options if asked.get(name) is None]
    chosen += ["codec"] if encoding.wants_any_hardware else []
    return chosen + [name for name in ASKED if getattr(encoding, name) is None]


def describe_computation(upscaler: "Upscaler", with_torch: bool = True) -> dict[str, str]:
    """Return what of a machine decides how sums are rounded, motion is found and images are encoded."""
    import av
    import cv2

    facts = {"device": upscaler.device_type, "opencv": cv2.__version__, "av": av.__version__, "kernel": upscaler.kernel}
    if gpu := name_gpu(upscaler):
        facts["gpu"] = gpu
    if not with_torch:
        return facts | {"architecture": "arm" if platform.machine().lower() in ("arm64", "aarch64") else "x86"}
    import torch

    capability = torch.backends.cpu.get_cpu_capability()
    return facts | {"torch": torch.__version__, "processor": capability}
