"""Start the Vulkan drivers and print their devices as JSON. Runs as a script, because a driver may crash or hang."""

import json
import sys
from typing import Any


def list_devices() -> list[dict[str, Any]]:
    """Return the devices, ncnn's default first; none if ncnn is damaged or built without Vulkan."""
    try:
        import ncnn

        devices = []
        for number in range(ncnn.get_gpu_count()):
            facts = ncnn.get_gpu_info(number)
            devices.append({"number": number, "name": facts.device_name(), "type": facts.type()})
        default = ncnn.get_default_gpu_index()
    except ImportError, AttributeError:
        return []
    devices.sort(key=lambda device: (device["type"], device["number"] != default))
    if devices and (best := ncnn.get_gpu_device(devices[0]["number"])):  # some drivers crash only here
        best.get_heap_budget()
    return devices


if __name__ == "__main__":
    sys.stdout.write(f"\n{json.dumps(list_devices())}\n")
    sys.stdout.flush()  # some drivers crash at exit
    if "ncnn" in sys.modules:
        sys.modules["ncnn"].destroy_gpu_instance()
