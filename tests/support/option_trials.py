"""The values with which options are tried. An option without a row gets one from its declaration.

tests/cli/test_options.py passes each row to the commands, and tests/test_api_options.py the first row of each option
to the functions. tests/cli/test_verdicts.py reads `kinds`, and tests/cli/test_option_effects.py reads `changes`.
"""

from dataclasses import dataclass, field
from fractions import Fraction

from osediff_video import option_specs

SPECS = {spec.name: spec for spec in option_specs()}


@dataclass(frozen=True)
class Trial:
    """Hold a value of an option, and what is expected of it.

    typed: how a command line writes the value, if not as Python does.
    beside: what else has to be set, apart from what `ignored_if` declares.
    invisible: why the results in test_api_options.py stay as they are. Such an option has tests of its own.
    kinds: a kind of model for each verdict that the value can get.
    changes: the jobs whose result must differ, of "image", "video" and "file".
    """

    name: str
    value: object
    typed: str = ""
    beside: dict = field(default_factory=dict)
    invisible: str = ""
    kinds: str = ""
    changes: str = ""

    @property
    def id(self):
        return f"{self.name}={self.typed or self.value}".replace(" ", "_")

    @property
    def companions(self):
        """Return the values without which the option is switched off."""
        off = [other for other, value in SPECS[self.name].ignored_if.items() if SPECS[other].default == value]
        return {other: FIRST_TRIALS[other].value for other in off} | self.beside

    @property
    def settings(self):
        return self.companions | {self.name: self.value}

    @property
    def words(self):
        """Return the words that set the value, without those of the companions."""
        spec = SPECS[self.name]
        return [spec.flag, self.typed] if self.typed else spec.words(self.value)


def list_words(settings):
    return [word for name, value in settings.items() for word in SPECS[name].words(value)]


def derive_trial(spec):
    if spec.kind == "bool":
        return Trial(spec.name, not spec.default)
    if spec.kind == "choice":
        return Trial(spec.name, next(choice for choice in spec.choices if choice != spec.default))
    assert spec.range, f"add a row for {spec.name} to TRIALS"
    least, most = spec.range
    value = least + 0.8 * (most - least)
    return Trial(spec.name, round(value) if spec.integer else value)


TRIALS = [
    # UpscaleOptions
    Trial("scale", 3, changes="image"),
    Trial("scale", 1.5, changes="video"),
    Trial("prompt", "a cat", kinds="compact cascade stable-diffusion", changes="image"),
    Trial("negative_prompt", "blurry", beside={"guidance": 3}, kinds="onnx lite stable-diffusion", changes="image"),
    Trial("guidance", 3, kinds="community dual-lora stable-diffusion", changes="image"),
    Trial("prompt_mode", "tags", kinds="distilled stable-diffusion"),
    Trial("prompt_mode", "none", kinds="dual-lora stable-diffusion"),
    Trial("color_fix", "adain", changes="video"),
    Trial("color_fix", "wavelet", kinds="none community-bundle"),
    Trial("color_fix", "none", changes="image"),
    Trial("strength", 0.4, kinds="none compact", changes="image video"),
    Trial("strength", 1.5, kinds="cascade dual-lora"),
    Trial("adaptive", True, kinds="none distilled", changes="image video"),
    Trial("lora_scale", 0.2, kinds="seedvr2 cascade dual-lora", changes="image"),
    Trial("keep_tones", True, kinds="none onnx", changes="image video"),
    Trial("batch", 2, invisible="only speed and memory", kinds="none seedvr2"),
    Trial("tile_px", 32, beside={"tile_overlap_px": 8}, invisible="only memory"),
    Trial("tile_px", 256, kinds="none community"),
    Trial("tile_overlap_px", 8, beside={"tile_px": 128}, invisible="only memory"),
    Trial("compile", True, kinds="none lite"),
    Trial("fast", True, kinds="compact cascade stable-diffusion"),
    Trial("tiny_decoder", "own", kinds="community-bundle lite stable-diffusion"),
    Trial("denoise", 0.8, kinds="none cascade"),
    Trial("deblur", 0.8, kinds="lite compact"),
    Trial("dehalo", 0.8, kinds="onnx cascade"),
    Trial("deblock", 0.8, kinds="distilled compact"),
    Trial("prefilter", "x1.pth"),
    Trial("prefilter", "lite-x2", kinds="none cascade community seedvr2"),
    Trial("keep_grid", True, kinds="compact community-bundle"),
    Trial("fidelity", 1.6, kinds="stable-diffusion dual-lora"),
    Trial("faces", "auto", kinds="compact"),
    Trial("force_color", True, invisible="the clip looks faded"),
    # VideoOptions
    Trial("size", "72x48"),
    Trial("size", "300x100", changes="file"),
    Trial("start_s", Fraction(1, 20), changes="file"),
    Trial("start_s", Fraction(125, 2), typed="1:02.5"),
    Trial("end_s", Fraction(1, 20), changes="file"),
    Trial("end_s", 120, typed="2:00"),
    Trial("keep_rotation", True, invisible="the clip is upright"),
    Trial("temporal", "off", changes="video"),
    Trial("temporal", "latent", kinds="none cascade"),
    Trial("temporal_strength", 0.2, kinds="none lite seedvr2", changes="video"),
    Trial("shots", "shots.toml"),
    Trial("uncertainty", "maps", kinds="compact lite"),
    Trial("seed", 1),
    Trial("flow", "raft"),
    Trial("flow", "weights.pth"),
    Trial("cuts", "cuts.txt"),
    Trial("fps", 12, beside={"interpolate": "50"}),
    Trial("fps", Fraction(30000, 1001)),
    Trial("realtime", True, kinds="none compact seedvr2"),
    Trial("latency_s", 2, beside={"realtime": True}),
    Trial("strict", True, invisible="nothing is lost here"),
    Trial("allow_damaged", True, invisible="nothing is damaged here"),
    Trial("fuse", False),
    Trial("fuse", True, kinds="none stable-diffusion onnx"),
    Trial("record", False, invisible="frames carry no metadata"),
    Trial("crop", "16x16+2+0"),
    Trial("reuse", False, kinds="none compact distilled"),
    Trial("aspect", "2:1"),
    Trial("guard", False),
    Trial("detail_every", 7, kinds="none compact distilled"),
    Trial("interpolate", "2x"),
    Trial("deinterlacer", "network", invisible="the clip is progressive"),
    Trial("slow_motion", "2"),
    Trial("chroma_shift", "-2.5,0"),
    Trial("audio", "aac", invisible="the clip is silent"),
    Trial("keep_names", False),
    Trial("max_zoom", 12, invisible="the clip needs less"),
    Trial("rotate", "90"),
    Trial("input_matrix", "bt709"),
    Trial("input_range", "full"),
    # Encoding
    Trial("codec", "ffv1"),
    Trial("codec", "x265", changes="file"),
    Trial("crf", 40, changes="file"),
    Trial("preset", "ultrafast", changes="file"),
    Trial("pix_fmt", "yuv444p", changes="file"),
    Trial("options", {"qp": "40"}, typed="qp=40"),
    Trial("options", {"g": "2"}, typed="g=2", changes="file"),
    Trial("frames", "%03d.tif"),
    Trial("bitrate", "20k"),
]
TRIALS += [derive_trial(spec) for spec in SPECS.values() if all(trial.name != spec.name for trial in TRIALS)]

FIRST_TRIALS = {trial.name: trial for trial in reversed(TRIALS)}
