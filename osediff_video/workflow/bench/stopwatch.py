"""Time one program: `python -I -S stopwatch.py MARK PROGRAM...` prints what it took, as JSON.

A process of its own, with the standard library only: the peak memory of a child counts that of its parent.
"""

import json
import subprocess
import sys
import time


def timed(command: list[str], mark: str) -> dict[str, float | None]:
    """Run a command, and exit as it does if it fails. mark: what it prints when its first frame is ready."""
    started, first_frame_s, line = time.perf_counter(), None, b""
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as child:
        for line in child.stdout or ():
            if first_frame_s is None and mark.encode() in line:
                first_frame_s = time.perf_counter() - started
    seconds, cpu_s, peak_mb = time.perf_counter() - started, None, None
    if child.returncode:
        sys.stderr.buffer.write(line)  # with --json, that is the error
        sys.exit(child.returncode)
    if sys.platform != "win32":
        import resource

        used = resource.getrusage(resource.RUSAGE_CHILDREN)
        cpu_s, peak_mb = used.ru_utime + used.ru_stime, used.ru_maxrss / 1e6 * (1 if sys.platform == "darwin" else 1024)
    return {"seconds": seconds, "cpu_s": cpu_s, "peak_mb": peak_mb, "first_frame_s": first_frame_s}


if __name__ == "__main__":
    sys.stdout.write(json.dumps(timed(sys.argv[2:], sys.argv[1])))
