"""Make one image better: the OSEDiff generator and everything around one image."""

import os

from image_core.compat import former_modules  # noqa: F401 - installs its importer

os.environ.setdefault("THP_MEM_ALLOC_ENABLE", "1")  # torch, imported later, asks Linux for large pages: a tenth faster
os.environ.setdefault("ORT_DISABLE_TELEMETRY", "1")  # or onnxruntime, imported later, reports to Microsoft
