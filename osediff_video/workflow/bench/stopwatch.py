"""Time one program: `python -I -S stopwatch.py MARK GPU PROGRAM...` prints what it took, as JSON.

A process of its own, with the standard library only: the peak memory of a child counts that of its parent.
"""

import json
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager


def timed(command: list[str], mark: str, gpu: str) -> dict[str, float | None]:
    """Run a command, and exit as it does if it fails. mark: what it prints when its first frame is ready."""
    started, first_frame_s, line = time.perf_counter(), None, b""
    result: dict[str, float | None] = {}
    usage: dict[str, float] = {}
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as child, ExitStack() as stack:
        for line in child.stdout or ():
            if first_frame_s is not None:  # up to its last line, since leaving Python takes a while
                result["steady_s"] = time.perf_counter() - started - first_frame_s
            elif mark.encode() in line:
                first_frame_s = time.perf_counter() - started
                usage = stack.enter_context(watching_gpu(gpu))
    seconds, cpu_s, peak_mb = time.perf_counter() - started, None, None
    if child.returncode:
        sys.stderr.buffer.write(line)  # with --json, that is the error
        sys.exit(child.returncode)
    if sys.platform != "win32":
        import resource

        used = resource.getrusage(resource.RUSAGE_CHILDREN)
        cpu_s, peak_mb = used.ru_utime + used.ru_stime, used.ru_maxrss / 1e6 * (1 if sys.platform == "darwin" else 1024)
    return {"seconds": seconds, "cpu_s": cpu_s, "peak_mb": peak_mb, "first_frame_s": first_frame_s, **result, **usage}


@contextmanager
def watching_gpu(gpu: str) -> Iterator[dict[str, float]]:
    """Yield a table that afterwards holds the median load and the peak memory of a GPU, if nvidia-smi knows it."""
    usage: dict[str, float] = {}
    if not gpu or not shutil.which("nvidia-smi"):
        yield usage
        return
    query = ["nvidia-smi", "-i", gpu, "-lms", "200", "--query-gpu=utilization.gpu,memory.used", "--format=csv"]
    with subprocess.Popen(query, stdout=subprocess.PIPE, text=True) as sampler:
        try:
            yield usage
        finally:
            sampler.terminate()
        if samples := re.findall(r"(\d+) %, (\d+) MiB", sampler.communicate()[0]):
            usage["gpu_percent"] = statistics.median(int(load) for load, _ in samples)
            usage["gpu_mb"] = round(max(int(memory) for _, memory in samples) * 2**20 / 1e6)


if __name__ == "__main__":
    sys.stdout.write(json.dumps(timed(sys.argv[3:], *sys.argv[1:3])))
