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


OPEN_TO_ALL = ("image_core.storage.locks", "image_core.storage.files", "image_core.migrations.model_names")
"""Locks, atomic writing, and the names of models in stored settings."""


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
    return ast.parse(path.read_text())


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
        outside = [node for node in tree.body if isinstance(node, ast.Import | ast.ImportFrom)]
        heavy = imports(ast.Module(outside, [])) & HEAVY
        heavy |= {line for line in map(ast.unparse, outside) if "web_ui" in line}
        assert not heavy, f"{path.name} imports {heavy} before it is run"


def test_the_page_goes_through_the_public_door_and_only_its_command_knows_it():
    for path in sources("cli/web_ui"):
        inner = {module for module in imported_modules(path) if (module or "").startswith(("osediff_video.", "cli"))}
        inner = {module for module in inner if not module.startswith("cli.web_ui")}
        # they only format text
        inner -= {"cli.model_speeds", "cli.units", "osediff_video.quoting", "osediff_video.model_labels"}
        assert not inner, f"{path.relative_to(ROOT)} imports {inner}"
    for path in COMMANDS:
        assert path.name == "gui.py" or not any("web_ui" in name for name in reached_from(path)), path


OPEN_TO_TRAINING = (
    "media", "flow", "fields", "metrics", "suffixes", "litter", "quoting", "options", "images.image_file",
    "sources.interlacing", "shots.edits", "job.awake", "stages.interpolation",
)  # fmt: skip
"""Training reads and judges files as upscaling does, but runs no job."""

UPSCALE_AS_A_USER = ("train/demo/video.py", "train/finetune/comparison.py")


def test_train_reaches_into_video_only_to_read_and_measure():
    allowed = tuple(f"osediff_video.{name}." for name in OPEN_TO_TRAINING)
    for path in {*sources("train")} - {ROOT / name for name in UPSCALE_AS_A_USER}:
        for module in imported_modules(path):
            assert not (module or "").startswith("osediff_video") or f"{module}.".startswith(allowed), (path, module)


VIDEO_LAYERS = [
    "suffixes quoting model_labels disc types encoding parsing prefetch progress search_path litter",
    "target stage flow color",
    "warmup fields metadata placing",
    "images",
    "media",
    "video_options",
    "options",
    "shots metrics planes",
    "sources",
    "migrations",
    "resolve",
    "stages",
    "output_format",
    "other_streams",
    "plan",
    "job",
    "runner",
    "chain",
    "processes",
    "missing_segments frame_trial",
    "run",
    "api",
    "workflow",
    "farm",
    "__init__ __main__",
]
"""The modules and folders of osediff_video from the bottom up. Each imports only from the layers below its own."""


def imported_modules(path):
    return {node.module for node in ast.walk(parsed(path)) if isinstance(node, ast.ImportFrom)}


CORE_LAYERS = [
    "activity arguments callbacks errors remarks option_spec needs options capabilities images color storage kinds "
    "controls objections step migrations.bundles",
    "device bundle architecture autoencoder generator pisa_sr unets lora perceptual models.identity",
    "kernel prompts seedvr2",
    "local_strength compact.doubler compact.shape compact.patches compact.estimator compact.weights engines.interface",
    "compact vulkan engines.choice engines.tuned",
    "models community",
    "engines",
    "upscalers compact.upscaler compact.images",
    "migrations pipeline pipeline_images __init__",
]
"""The folders of image_core from the bottom up, and the files that lie below their folder."""


def core_layer(module):
    height = {name: number for number, layer in enumerate(CORE_LAYERS) for name in layer.split()}
    parts = module.split(".")[1:]
    return height.get(".".join(parts[:2]), height[parts[0]])


def test_no_import_points_up_in_image_core():
    for name, path in MODULES.items():
        if name.startswith("image_core."):
            imported = {other for other in imported_modules(path) if other.startswith("image_core.")}
            upwards = {other for other in imported if core_layer(other) > core_layer(name)}
            assert not upwards, f"{path.relative_to(ROOT)} imports {upwards}"


def test_no_import_points_up_in_osediff_video():
    layer = {name: number for number, names in enumerate(VIDEO_LAYERS) for name in names.split()}
    for path in sources("osediff_video"):
        own = path.relative_to(ROOT).parts[1].removesuffix(".py")
        imported = {f"{m}.__init__".split(".")[1] for m in imported_modules(path) if m.startswith("osediff_video")}
        upwards = {name for name in imported - {own} if layer[name] >= layer[own]}
        assert not upwards, f"{path.relative_to(ROOT)} imports {upwards}"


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
        "osediff_video.suffixes",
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


def reached_from(path):
    """Modules that a file imports anywhere, or names in a string for `import_module`."""
    names = set()
    for node in ast.walk(parsed(path)):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            inner = {f"{node.module}.{alias.name}" for alias in node.names}
            names |= {name if name in MODULES else node.module for name in inner}
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and "." in node.value:
            names.add(node.value.partition(":")[0])
    return names & MODULES.keys()


def test_modules_import_each_other_in_no_circle():
    arrows = {name: reached_from(path) - {name} for name, path in MODULES.items()}
    loaders = {kind.module for kind in KINDS.values()}  # kinds.py only lists them
    arrows["image_core.kinds"] -= loaders
    arrows["image_core.upscalers.load"] |= loaders
    assert not in_circles(arrows)


@pytest.mark.parametrize("package", ["train", "cli"])
def test_folders_import_each_other_in_no_circle(package):
    """A folder counts as one, with all that is in it: what it imports never comes back to it."""
    arrows: dict[str, set[str]] = {}
    for path in sources(package):
        if path != ROOT / package / "__init__.py":  # the door knows all
            own = path.relative_to(ROOT / package).parts[0].removesuffix(".py")
            imported = {name.split(".")[1] for name in imported_modules(path) if (name or "").startswith(f"{package}.")}
            arrows[own] = arrows.get(own, set()) | imported - {own}
    assert not in_circles(arrows)


def in_circles(arrows: dict[str, set[str]]) -> list[str]:
    """Return what imports itself by way of others, and what imports that."""
    while free := {name for name, targets in arrows.items() if not targets}:
        arrows = {name: targets - free for name, targets in arrows.items() if name not in free}
    return sorted(arrows)
