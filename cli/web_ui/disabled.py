"""Decide which controls do not apply to a source, a model or the other settings, and say why."""

from cli.web_ui.form import control_name, form, offered_options
from cli.web_ui.request import Request
from osediff_video import ChosenModel, ImagePlan, VideoPlan
from osediff_video.options.control_wording import name_controls
from osediff_video.options.model_labels import label_model

WITHOUT_RATE = ("prores", "ffv1")
ANIMATIONS = (".gif", ".webp", ".png", ".apng", ".avif")


def overridden(request: Request) -> dict[str, str]:
    """Return the options that the codec or the bitrate overrides, each with the reason. Raises ValueError."""
    encoding = request.encoding()
    if encoding.codec in WITHOUT_RATE:
        reason = f"{dict(form()['codec'].choices)[encoding.codec]} has a fixed quality."
        return dict.fromkeys(("crf", "bitrate", "preset"), reason)
    return {"crf": "Bitrate decides the quality."} if encoding.bitrate else {}


def word_value(value: object) -> str:
    if value is None or isinstance(value, bool):
        return "on" if value else "off"
    return f"{value:g}" if isinstance(value, float) else str(value)


def cut_advice(reason: str) -> str:
    """Return a refusal without its advice to leave the option out, which a disabled control has followed."""
    return reason.partition("; ")[0]


def disabled_controls(request: Request, model: ChosenModel, plan: VideoPlan | ImagePlan | None) -> dict[str, str]:
    """Return the reason for each control that has no effect, by its name. Raises ValueError."""
    values, specs = request.values(), offered_options()
    reasons = {
        name: name_controls(f"No effect while {specs[other].flag} is {word_value(value)}.")
        for name, spec in specs.items()
        for other, value in spec.ignored_if.items()
        if other in values and values[other] == value and control_name(other) != control_name(name)
    }
    for name, reason in model.reasons.items():
        labelled = cut_advice(reason).replace(model.name, label_model(model.name), 1)
        cause = "this model only resizes" if model.name == "none" else name_controls(labelled)
        reasons[name] = f"Not available: {cause}."
    reasons |= overridden(request)
    if isinstance(plan, VideoPlan):
        if plan.path.is_dir() or plan.path.suffix.lower() in ANIMATIONS:
            reasons["deinterlace"] = "Image sequences and animations are progressive."
        if not plan.is_video:
            reasons |= dict.fromkeys(("codec", "crf", "bitrate", "preset"), "Choose a container to write a video.")
        if not plan.options.keep_rotation and not any(vars(plan.info.orientation).values()):
            reasons["keep_rotation"] = "The source has no rotation tag."
    return {control_name(name): reason for name, reason in reasons.items() if name in specs}
