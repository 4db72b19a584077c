"""The kernel's libraries that this CPU can run, by kind. Needs no torch."""

import platform

from image_core.device.processor import processor_features
from image_core.kernel.choice import BUILT, NEEDED, Kernel

FILES = {
    path.stem.rpartition("-")[2]: path for path in BUILT.glob(f"{platform.system()}-{platform.machine()}-*".lower())
}
HERE = {kind: Kernel(FILES[kind], kind) for kind in NEEDED if kind in FILES and NEEDED[kind] <= processor_features()}
