"""Import each of our modules, and print as JSON which global settings of other libraries each one changes."""

import ast
import gc
import json
import logging
import mimetypes
import os
import signal
import sys
import warnings
from contextlib import suppress
from importlib import import_module
from pathlib import Path

import av.logging
import cv2
import numpy as np
import torch
from PIL import Image, ImageFile, PngImagePlugin

ROOT = Path(__file__).parents[2]
PACKAGES = ("image_core", "osediff_video", "cli", "train")


def import_libraries(path):
    """Run a file's top-level imports of other libraries, whose own effects do not count."""
    for node in ast.parse(path.read_bytes()).body:
        if isinstance(node, ast.Import | ast.ImportFrom):
            name = node.module if isinstance(node, ast.ImportFrom) else node.names[0].name
            if name.partition(".")[0] not in PACKAGES:
                with suppress(ModuleNotFoundError):  # an extra that is not installed
                    exec(ast.unparse(node), {})


def read_loggers():
    loggers = {"root": logging.root, **logging.root.manager.loggerDict}
    return {
        f"logger {name}": (logger.level, list(logger.handlers), list(logger.filters), logger.propagate)
        for name, logger in loggers.items()
        if isinstance(logger, logging.Logger)
        and name.partition(".")[0] not in PACKAGES
        and (logger.level or logger.handlers or logger.filters or not logger.propagate)
    }


def read_settings():
    return {
        **{f"environment {name}": value for name, value in os.environ.items()},
        **read_loggers(),
        "logging.disable": logging.root.manager.disable,
        "warnings": (list(warnings.filters), warnings.showwarning),
        "mimetypes": dict(mimetypes.types_map),
        "signals": (signal.getsignal(signal.SIGINT), signal.getsignal(signal.SIGTERM)),
        "interpreter": (list(sys.path), sys.getrecursionlimit(), sys.getswitchinterval(), sys.excepthook),
        "garbage collection": (gc.isenabled(), gc.get_threshold()),
        "Pillow's limits": (Image.MAX_IMAGE_PIXELS, ImageFile.LOAD_TRUNCATED_IMAGES, PngImagePlugin.MAX_TEXT_CHUNK),
        "Pillow's plugins": (dict(Image.OPEN), dict(Image.SAVE), dict(Image.EXTENSION)),
        "OpenCV": (cv2.getNumThreads(), cv2.useOptimized(), cv2.utils.logging.getLogLevel()),
        "PyAV": (av.logging.get_level(), av.logging.get_skip_repeated()),
        "NumPy": (np.geterr(), np.get_printoptions(), np.random.get_state()[1].tobytes()),
        "torch's threads": (torch.get_num_threads(), torch.get_num_interop_threads()),
        "torch's defaults": (torch.get_default_dtype(), torch.is_grad_enabled(), torch.initial_seed()),
        "torch's backends": (
            torch.backends.cudnn.benchmark,
            torch.backends.cudnn.allow_tf32,
            torch.backends.mkldnn.enabled,
            torch.get_float32_matmul_precision(),
            torch.are_deterministic_algorithms_enabled(),
        ),
    }


def main():
    paths = sorted(path for package in PACKAGES for path in (ROOT / package).rglob("*.py"))
    gc.disable()  # collections take a fifth of the time of these imports
    for path in paths:
        import_libraries(path)
    gc.freeze()
    gc.enable()
    changes = {}
    before = read_settings()
    for path in paths:
        module = ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
        try:
            import_module(module)
        except ModuleNotFoundError as error:
            if error.name.partition(".")[0] in PACKAGES:
                raise
        after = read_settings()
        for name in before.keys() | after.keys():
            if before.get(name) != after.get(name):
                changes[name] = module
        before = after
    json.dump({"changes": changes, "modules": list(sys.modules)}, sys.stdout)


if __name__ == "__main__":
    main()
