"""The arrows of the architecture: who may import whom."""

import ast
from functools import cache
from pathlib import Path

import pytest

from image_core.kinds import KINDS

ROOT = Path(__file__).parent.parent
PACKAGES = ("image_core", "osediff_video", "train", "cli")
FORBIDDEN = {
    "image_core": {"osediff_video", "train", "cli", "av", "cv2", "click", "accelerate", "ray"},
    "osediff_video": {"train", "cli", "click", "accelerate", "peft", "gradio"},
    "train": {"cli", "click"},
    "cli/web_ui": {"image_core", "train", "click", "torch", "av", "cv2"},
    "cli": set(),
}
HEAVY = {
    "torch",
    "torchvision",
    "diffusers",
    "transformers",
    "peft",
    "timm",
    "huggingface_hub",
    "av",
    "cv2",
    "numpy",
    "PIL",
    "rich",
    "psutil",
    "gradio",
}


OPEN_TO_ALL = ("image_core.storage.locks", "image_core.storage.files")
"""Locks and atomic writing, which know nothing of the project."""


def imports(tree: ast.AST, but: tuple[str, ...] = ()) -> set[str]:
    """Top-level names of everything that `tree` imports, but for what only type checkers read."""
    names: set[str] = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            names |= {alias.name.split(".")[0] for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module and node.module not in but:
            names.add(node.module.split(".")[0])
    return names


@cache
def parsed(path):
    """Return only the imports and strings of a file: whole trees would slow every later garbage collection."""
    nodes = ast.walk(ast.parse(path.read_text()))
    return ast.Module([node for node in nodes if is_import(node) or is_dotted_string(node)])


def is_import(node):
    return isinstance(node, ast.Import | ast.ImportFrom)


def is_dotted_string(node):
    return isinstance(node, ast.Constant) and isinstance(node.value, str) and "." in node.value


def sources(package: str) -> list[Path]:
    return sorted((ROOT / package).rglob("*.py"))


COMMANDS = sorted({*sources("cli")} - {*sources("cli/web_ui")})
MODULES = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for package in PACKAGES
    for path in sources(package)
}


@pytest.mark.parametrize("package", FORBIDDEN)
def test_no_import_crosses_a_wall(package):
    for path in sources(package):
        crossed = imports(parsed(path), but=OPEN_TO_ALL) & (FORBIDDEN[package] | {"benchmarks", "tests"})
        assert not crossed, f"{path.relative_to(ROOT)} imports {crossed}"


def test_commands_import_heavy_libraries_inside_their_bodies():
    for path in COMMANDS:
        tree = parsed(path)
        outside = [node for node in tree.body if is_import(node) and node.col_offset == 0]
        heavy = imports(ast.Module(outside, [])) & HEAVY
        heavy |= {line for line in map(ast.unparse, outside) if "web_ui" in line}
        assert not heavy, f"{path.name} imports {heavy} before it is run"


def test_the_web_ui_imports_no_command_and_only_its_command_knows_it():
    for path in sources("cli/web_ui"):
        inner = {module for module in imported_modules(path) if (module or "").startswith("cli")}
        inner = {module for module in inner if not module.startswith("cli.web_ui")}
        inner -= {"cli.model_speeds", "cli.units"}  # they only format text
        assert not inner, f"{path.relative_to(ROOT)} imports {inner}"
    for path in COMMANDS:
        assert path.name == "gui.py" or not any("web_ui" in name for name in reached_from(path)), path


OPEN_TO_TRAINING = (
    "media", "flow", "metrics", "files", "options", "images.image_file", "sources.interlacing", "shots.edits",
    "job.awake", "stages.interpolation", "migrations.weights",
)  # fmt: skip
"""Training reads and judges files as upscaling does, but runs no job."""

UPSCALE_AS_A_USER = ("train/demo/video.py", "train/finetune/comparison.py")


def test_train_reaches_into_video_only_to_read_and_measure():
    allowed = tuple(f"osediff_video.{name}." for name in OPEN_TO_TRAINING)
    for path in {*sources("train")} - {ROOT / name for name in UPSCALE_AS_A_USER}:
        for module in imported_modules(path):
            assert not (module or "").startswith("osediff_video") or f"{module}.".startswith(allowed), (path, module)


LAYERS = {
    "image_core": [
        "errors reporting step",
        "options storage images lora",
        "device kinds autoencoder",
        "migrations unets",
        "bundle generator",
        "kernel",
        "arrays",
        "networks",
        "prompts",
        "models",
        "engines",
        "upscalers pipeline_images",
        "pipeline",
        "__init__",
    ],
    "osediff_video": [
        "opencv",
        "files types options prefetch search_path",
        "flow color metadata stage",
        "shots warmup",
        "images",
        "media metrics",
        "sources planes",
        "stages migrations",
        "planning",
        "job",
        "pipeline",
        "chain",
        "run",
        "api",
        "workflow",
        "__init__ __main__",
    ],
}
"""The folders and modules of a package from the bottom up. Each imports only from the layers below its own."""


def imported_modules(path):
    return {node.module for node in ast.walk(parsed(path)) if isinstance(node, ast.ImportFrom)}


def list_arrows(folder):
    """Return what each entry of a folder imports of the others. A subfolder counts as one, with all that is in it."""
    depth = len(folder.relative_to(ROOT).parts)
    arrows = {}
    for path in folder.rglob("*.py"):
        own = path.relative_to(folder).parts[0].removesuffix(".py")
        inside = [name for name in list_imported(path) if folder in MODULES[name].parents]
        imported = {f"{name}.__init__".split(".")[depth] for name in inside}
        arrows[own] = arrows.get(own, set()) | imported - {own}
    return arrows


@pytest.mark.parametrize("package", LAYERS)
def test_no_import_points_up(package):
    rank = {name: number for number, layer in enumerate(LAYERS[package]) for name in layer.split()}
    arrows = list_arrows(ROOT / package)
    assert rank.keys() == arrows.keys()
    assert not [(own, other) for own in arrows for other in arrows[own] if rank[other] >= rank[own]]


FLOORS = {
    "image_core/storage": ["image_core.errors", "image_core.storage"],
    "train/data": ["image_core", "osediff_video", "train.settings", "train.item_random", "train.data"],
    "train/losses": [
        "image_core",
        "osediff_video.flow",
        "train.schedule",
        "train.networks",
        "train.losses",
    ],
    "train/networks": ["image_core", "train.settings", "train.schedule", "train.networks"],
    "osediff_video/media/reading": [
        "image_core",
        "osediff_video.types",
        "osediff_video.files.suffixes",
        "osediff_video.media",
    ],
}
"""What a folder may import of the project."""

BESIDE = [
    ("osediff_video/media/reading", "osediff_video.media.writing"),
    ("osediff_video/flow", "osediff_video.media"),
    ("image_core/storage", "image_core.device"),
]
"""Folders, and what beside them they must not know."""


@pytest.mark.parametrize("folder", FLOORS)
def test_a_folder_imports_only_what_it_stands_on(folder):
    for path in sources(folder):
        own = {name for name in imported_modules(path) if (name or "").split(".")[0] in PACKAGES}
        above = {name for name in own if not any(name.startswith(floor) for floor in FLOORS[folder])}
        assert not above, f"{path.relative_to(ROOT)} imports {above}"


@pytest.mark.parametrize(("folder", "unknown"), BESIDE)
def test_folders_beside_each_other_do_not_know_each_other(folder, unknown):
    for path in sources(folder):
        known = {name for name in imported_modules(path) if (name or "").startswith(unknown)}
        assert not known, f"{path.relative_to(ROOT)} imports {known}"


@cache
def list_imported(path):
    """Return our modules that a file imports anywhere, also for type checking."""
    names = set()
    for node in ast.walk(parsed(path)):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            inner = {f"{node.module}.{alias.name}" for alias in node.names}
            names |= {name if name in MODULES else node.module for name in inner}
    return names & MODULES.keys()


def reached_from(path):
    """Return our modules that a file imports, or names in a string for `import_module`."""
    named = {node.value.partition(":")[0] for node in parsed(path).body if is_dotted_string(node)}
    return list_imported(path) | (named & MODULES.keys())


def test_modules_import_each_other_in_no_circle():
    arrows = {name: reached_from(path) - {name} for name, path in MODULES.items()}
    loaders = {kind.module for kind in KINDS.values()}  # kinds.py only lists them
    arrows["image_core.kinds"] -= loaders
    arrows["image_core.upscalers.load"] |= loaders
    assert not in_circles(arrows)


@pytest.mark.parametrize("package", PACKAGES)
def test_no_two_folders_import_each_other(package):
    for folder in {path.parent for path in sources(package)}:
        arrows = list_arrows(folder) | {"__init__": set()}  # it may export what its neighbours define
        assert not in_circles(arrows), folder


def in_circles(arrows: dict[str, set[str]]) -> list[str]:
    """Return what imports itself by way of others, and what imports that."""
    while free := {name for name, targets in arrows.items() if not targets}:
        arrows = {name: targets - free for name, targets in arrows.items() if name not in free}
    return sorted(arrows)
