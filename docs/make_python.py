"""Write the references of the Python API from signatures and docstrings: `python docs/make_python.py`."""

import ast
import inspect
import re
import textwrap
from collections.abc import Sequence
from dataclasses import MISSING, fields, is_dataclass
from pathlib import Path

import osediff_video

MARK = "<!-- From here on this page is made by `python docs/make_python.py`. -->\n"
FOR_PROGRAMS = {
    "Functions": (
        "upscale", "upscale_image", "upscale_frames", "load_upscaler", "restore", "probe", "preview", "still",
        "read_frame", "estimate_damage", "list_videos", "read_preset", "list_models", "pull_model", "verify_model",
    ),
    "Models and settings": (
        "Upscaler", "OSEDiffPipeline", "UpscaleOptions", "AsPublished", "VideoOptions", "Encoding", "Preset",
    ),
    "Stages": ("Stage", "Format", "Frame"),
    "Results": (
        "Result", "Progress", "VideoPlan", "ImagePlan", "Preview", "Still", "Damage", "ModelInfo", "ModelVerdict",
        "RestoreItem", "RestoreResult",
    ),
    "Errors": (
        "OseDiffError", "CheckpointError", "DownloadError", "ImageError", "MediaError", "ModelNotFoundError",
        "OtherJobError", "OutOfMemoryError", "OutputError", "PresetError", "StageError",
    ),
    "Version": ("__version__",),
}  # fmt: skip
FOR_FRONT_ENDS = {
    "Choices": (
        "option_specs", "OptionSpec", "preset_names", "model_names", "chosen_model", "ChosenModel", "Requirement",
    ),
    "Files": ("find_sources", "is_album", "output_name", "unfinished_frames", "discard_unfinished"),
    "Views": ("summarize", "Summary", "preview_frame", "browser_clip"),
    "Batches": ("Restorer", "Runner", "Task", "Outcome", "Listener", "ModelCache", "MADE_NOW", "MADE_EARLIER"),
}  # fmt: skip
PAGES = {"python.md": FOR_PROGRAMS, "front-ends.md": FOR_FRONT_ENDS}
INTRODUCTIONS = {
    **dict.fromkeys(
        ("Functions", "Choices"), "An argument that is not described is as in [`upscale`](python.md#upscale)."
    ),
    "Errors": "All are subclasses of `OseDiffError`.",
}
SETTINGS = tuple(
    getattr(osediff_video, name) for name in ("UpscaleOptions", "AsPublished", "VideoOptions", "Encoding", "Task")
)
MEMBERS = {
    "Upscaler": ("__call__",), "OptionSpec": ("parse", "words"), "Result": ("complete",), "Progress": ("fps", "eta_s"),
    "Stage": ("run", "output", "running", "options", "name"), "Format": ("size",),
    "Frame": ("values", "with_values", "source", "size", "with_side"),
    "Restorer": ("plan", "run", "write_page", "check", "build_task", "finish"),
    "Runner": ("plan", "run", "run_all"), "ModelCache": ("release",),
    "Listener": ("show_message", "show_progress", "show_outcome", "show_item", "show_plan"),
}  # fmt: skip
"""Methods and properties that are public too."""
CONSTRUCTED = ("Restorer", "Runner", "ModelCache")
"""Classes that are no dataclasses, and whose constructor is public."""
NAMES = r"\w+(?:, \w+)*"
"""What a line of a docstring explains."""
AS_IN_UPSCALE = "as in `upscale`."
PER_SCENE = " Can be set per scene."
FOR_OUR_CODE = {
    "VideoPlan": (
        "sources", "overwrite", "encoding", "restart", "stages", "model_size", "recording", "kept_names",
        "replaceable_names", "starts_on_screen, keeps_profile", "scale, split", "is_private", "copies_companions",
    ),
    "VideoOptions": ("from_preset",),
    "Frame": ("pixels", "original", "damage", "boundary", "settings_index", "captions"),
    "Progress": ("startup_s", "planned_s", "writing_s", "final_pass", "encoded", "written"),
    "Stage": ("is_asynchronous", "own_thread", "frame_bytes", "queued_frames"),
    "ModelInfo": ("downloaded_bytes", "is_own"),
    "Damage": ("is_image", "defaults", "is_cascade", "keeps_size"),
    "RestoreItem": ("is_named", "followed", "redo", "needs_overwrite"),
    "Result": ("segments", "finished_segments"),
}  # fmt: skip
"""Fields that are of no use to a caller."""


def reference(page: str) -> str:
    """Return the generated half of a page: its public names, by group."""
    lines = []
    for title, names in PAGES[page].items():
        lines += [f"## {title}", "", *([INTRODUCTIONS[title], ""] if title in INTRODUCTIONS else [])]
        for name in names:
            lines += [f"### `{name}`", "", *described(name)]
    return "\n".join(lines).rstrip() + "\n"


def described(name: str) -> list[str]:
    """Return the lines below the heading of one public name."""
    if name == "__version__":
        return ["Version of the installed package, a string.", ""]
    if name == "OSEDiffPipeline":
        return [
            "A one-step model with gradients and the habits of diffusers; see [the method](method.md#the-pipeline).",
            "",
        ]
    thing = getattr(osediff_video, name)
    if isinstance(thing, str):
        run = "this" if name == "MADE_NOW" else "an earlier"
        return [f'`"{thing}"`, the state of a result that {run} run has made.', ""]
    if inspect.isfunction(thing):
        return [*signature(name, thing), *documented(thing)]
    assert isinstance(thing, type)
    if name in ("Stage", "Listener", "Frame"):  # users subclass the first two, and are given the last
        return [*documented(thing), *members(thing)]
    if name in CONSTRUCTED:
        return [*signature(name, vars(thing)["__init__"]), *documented(thing), *members(thing)]
    if is_dataclass(thing):
        defaults = {field.name: default_of(thing, field.name) for field in fields(thing)}
        are_given = issubclass(thing, SETTINGS)  # the defaults of a result tell its reader nothing
        return [*documented(thing, defaults if are_given else None), *members(thing)]
    if issubclass(thing, Exception):
        base = thing.__bases__[0].__name__
        return [*([] if base in ("Exception", "OseDiffError") else [f"Subclass of `{base}`.", ""]), *documented(thing)]
    assert name == "Upscaler", name
    return [*first_sentence(thing), "Made by [`load_upscaler`](#load_upscaler).", "", *members(thing)]


def members(owner: type) -> list[str]:
    """Return the lines of an owner's public methods and properties."""
    lines = []
    for name in MEMBERS.get(owner.__name__, ()):
        member = inspect.getattr_static(owner, name)
        if isinstance(member, property):
            lines += [f"Property `{name}`: {paragraphs(member.fget)[0]}", ""]
        else:
            lines += [*signature("upscaler" if name == "__call__" else name, member), *documented(member)]
    return lines


def signature(name: str, function: object) -> list[str]:
    """Return the signature as it stands in the source, one argument per line."""
    tree = ast.parse(textwrap.dedent(inspect.getsource(function)))  # type: ignore[arg-type]
    node = tree.body[0]
    assert isinstance(node, ast.FunctionDef)
    given = node.args
    plain = [argument for argument in given.args if argument.arg != "self"]
    shared = re.findall(rf"^({NAMES}): {re.escape(AS_IN_UPSCALE)}$", inspect.getdoc(function) or "", re.MULTILINE)
    known = ", ".join(shared).split(", ")
    lines = with_defaults(plain, given.defaults, known)
    lines += ["*,", *with_defaults(given.kwonlyargs, given.kw_defaults, known)] if given.kwonlyargs else []
    returned = ast.unparse(node.returns) if node.returns else "None"
    return ["```text", f"{name}(", *(f"    {line}" for line in lines), f") -> {returned}", "```", ""]


def with_defaults(arguments: list[ast.arg], defaults: Sequence[ast.expr | None], known: list[str]) -> list[str]:
    """Return one line for each argument; the defaults are those of the last ones. known: need no type."""
    padded = [None] * (len(arguments) - len(defaults)) + list(defaults)
    lines = []
    for argument, default in zip(arguments, padded, strict=True):
        start, equals = (argument.arg, "=") if argument.arg in known else (ast.unparse(argument), " = ")
        lines.append(f"{start}{equals}{ast.unparse(default)}," if default else f"{start},")
    return lines


def default_of(owner: type, name: str) -> str | None:
    """Return the default of a field as one types it, or None for a field without."""
    known = {argument.name: argument for argument in inspect.signature(owner).parameters.values()}[name]
    if known.default is inspect.Parameter.empty:
        return None
    factory = vars(owner)["__dataclass_fields__"][name].default_factory
    if factory is MISSING:
        return repr(known.default)
    value = factory()
    return f"{type(value).__name__}()" if is_dataclass(value) else repr(value)


def documented(thing: object, defaults: dict[str, str | None] | None = None) -> list[str]:
    """Return a docstring as Markdown; its `name: text` lines become a list."""
    lines: list[str] = []
    for block in blocks(thing):
        items = re.findall(rf"^({NAMES}): (.+?)(?=^{NAMES}: |\Z)", block, re.MULTILINE | re.DOTALL)
        if not items:
            for paragraph in re.split(r"\n(?=Raises |Returns |Yields )", block):
                lines += [" ".join(paragraph.split()), ""]
            continue
        items = [(name, " ".join(text.split())) for name, text in items]
        hidden = FOR_OUR_CODE.get(getattr(thing, "__name__", ""), ())
        for name, text in items:
            if name in hidden or text == AS_IN_UPSCALE:
                continue
            default = (defaults or {}).get(name)
            is_told = default is None or (default == "None" and "None: " in text)
            output = "" if is_told else f" (default `{default}`)"
            lines.append(f"- `{name.replace(', ', '`, `')}`{output}: {text.removesuffix(PER_SCENE)}")
        lines.append("")
        if per_scene := [f"`{name}`" for name, text in items if text.endswith(PER_SCENE)]:
            lines += [f"`shots` can set these for each scene: {', '.join(per_scene)}.", ""]
    return lines


def blocks(thing: object) -> list[str]:
    return re.split(r"\n\s*\n", inspect.cleandoc(thing.__doc__ or ""))


def paragraphs(thing: object) -> list[str]:
    return [" ".join(block.split()) for block in blocks(thing)]


def first_sentence(thing: object) -> list[str]:
    return [paragraphs(thing)[0], ""]


if __name__ == "__main__":
    for page in PAGES:
        path = Path(__file__).with_name(page)
        written = path.read_text(encoding="utf-8").split(MARK)[0]
        path.write_text(written + MARK + "\n" + reference(page), encoding="utf-8")
