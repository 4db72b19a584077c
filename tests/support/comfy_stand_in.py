"""Stand in for the parts of ComfyUI that the node calls, with the names and signatures of its V3 interface."""

import importlib.util
import shutil
import sys
from pathlib import Path
from types import ModuleType, SimpleNamespace

import av

PACK = Path(__file__).parents[2] / "integrations" / "comfyui"


class Interrupted(BaseException):
    """Raised by ComfyUI while a workflow is being stopped."""


class OldVideoFromFile:
    """A video of a ComfyUI that does not tell its trim and has no quality setting."""

    def __init__(self, file, *, start_time=0, duration=0, crop=None):
        self.file, self.window, self.crop = file, (start_time, duration), crop

    def get_stream_source(self):
        return self.file

    def get_duration(self):
        return self.window[1] or 10 - self.window[0]

    def get_dimensions(self):
        if not isinstance(self.file, str):
            self.file.seek(0)
        with av.open(self.file) as container:
            stream = container.streams.video[0]
            return self.crop or (stream.codec_context.width, stream.codec_context.height)

    def save_to(self, path):
        shutil.copy(self.file, path)


class VideoFromFile(OldVideoFromFile):
    def get_active_trim_window(self):
        return self.window

    def save_to(self, path, crf=None):
        self.crf = crf
        super().save_to(path)


def keep(**values):
    return SimpleNamespace(**values)


def load_node(monkeypatch, output, models=(), from_file=VideoFromFile):
    """Return the node's class, and what ComfyUI would see: values of the progress bar, and whether to interrupt."""
    seen = SimpleNamespace(progress=[], stops=lambda: False)

    class ProgressBar:
        def __init__(self, total):
            self.total = total

        def update_absolute(self, value, total=None):
            seen.progress.append((value, total))

    def ask():
        if seen.stops():
            raise Interrupted

    port = SimpleNamespace(Input=lambda *names, **facts: (names, facts), Output=lambda: None)
    io = SimpleNamespace(
        ComfyNode=object, Schema=keep, Video=port, Combo=port, FolderType=SimpleNamespace(output="output"),
        NodeOutput=lambda *values, ui=None: SimpleNamespace(values=values, ui=ui),
    )  # fmt: skip
    ui = SimpleNamespace(PreviewVideo=list, SavedResult=lambda *facts: facts)
    latest = SimpleNamespace(ComfyExtension=object, InputImpl=SimpleNamespace(VideoFromFile=from_file), io=io, ui=ui)
    management = SimpleNamespace(
        unload_all_models=lambda: None, soft_empty_cache=lambda: None, throw_exception_if_processing_interrupted=ask
    )
    modules = {
        "comfy_api": SimpleNamespace(latest=latest), "comfy_api.latest": latest,
        "comfy": SimpleNamespace(model_management=management, utils=SimpleNamespace(ProgressBar=ProgressBar)),
        "comfy.model_management": management, "comfy.utils": SimpleNamespace(ProgressBar=ProgressBar),
        "folder_paths": SimpleNamespace(
            get_output_directory=lambda: str(output), get_filename_list=lambda _: list(models),
            get_full_path=lambda folder, name: f"/{folder}/{name}",
        ),
    }  # fmt: skip
    for name, content in modules.items():
        module = ModuleType(name)
        module.__dict__.update(vars(content))
        monkeypatch.setitem(sys.modules, name, module)
    spec = importlib.util.spec_from_file_location("osediff_pack", PACK / "__init__.py")
    pack = importlib.util.module_from_spec(spec)
    for name in ("osediff_pack", "osediff_pack.node", "osediff_pack.command", "osediff_pack.source"):
        monkeypatch.delitem(sys.modules, name, raising=False)
    monkeypatch.setitem(sys.modules, "osediff_pack", pack)
    spec.loader.exec_module(pack)
    return pack.UpscaleVideoFile, seen
