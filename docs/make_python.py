"""Write the references of the Python API from signatures and docstrings: `python docs/make_python.py`."""

import ast
import inspect
import re
import textwrap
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


def reference(page: str) -> str:
    """Return the generated half of a page: its public names, by group."""
    lines = []
    for title, names in PAGES[page].items():
        lines += [f"## {title}", ""]
        for name in names:
            lines += [f"### `{name}`", "", *described(name)]
    return "\n".join(lines).rstrip() + "\n"


def described(name: str) -> list[str]:
    """Return the lines below the heading of one public name."""
    if name == "__version__":
        return ["Version of the installed package, a string.", ""]
    if name == "OSEDiffPipeline":
        return ["A one-step model with the habits of diffusers; see [the method](method.md#the-pipeline).", ""]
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
        return [*documented(thing, defaults), *members(thing)]
    if issubclass(thing, Exception):
        base = thing.__bases__[0].__name__
        return [f"Subclass of `{base}`.", "", *documented(thing)]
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
    lines = with_defaults(plain, given.defaults)
    lines += ["*,", *with_defaults(given.kwonlyargs, given.kw_defaults)] if given.kwonlyargs else []
    returned = ast.unparse(node.returns) if node.returns else "None"
    return ["```text", f"{name}(", *(f"    {line}" for line in lines), f") -> {returned}", "```", ""]


def with_defaults(arguments: list[ast.arg], defaults: list[ast.expr | None] | list[ast.expr]) -> list[str]:
    """Return one line for each argument; the defaults are those of the last ones."""
    padded = [None] * (len(arguments) - len(defaults)) + list(defaults)
    return [
        f"{ast.unparse(argument)}{f' = {ast.unparse(default)}' if default else ''},"
        for argument, default in zip(arguments, padded, strict=True)
    ]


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
        for name, text in items:
            default = (defaults or {}).get(name)
            output = f" (default `{default}`)" if default is not None else ""
            lines.append(f"- `{name.replace(', ', '`, `')}`{output}: {' '.join(text.split())}")
        lines.append("")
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
