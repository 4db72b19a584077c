"""Start ncnn's Vulkan instance in this process, and destroy it before Python exits.

Left alone, ncnn destroys it while its library is unloaded. On Windows the driver may be gone by then, and the process
crashes (Tencent/ncnn#2733).
"""

import atexit
from functools import cache

from image_core.device.silence import silence


@cache
def start_drivers() -> None:
    """Start the drivers, without their list of features on the terminal. Exit handlers added later run before ours."""
    with silence():
        import ncnn

        ncnn.get_gpu_count()
    atexit.register(ncnn.destroy_gpu_instance)
