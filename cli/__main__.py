"""Run the commands. `python -m cli` works too, except beside a user's own `cli.py`."""

import gc
import os
import sys

from osediff_video.search_path import prefer_own_packages


def run(name: str | None = None) -> None:
    """Run what was typed. Where it fails and the installation is at fault, say that in one line.

    name: of the program, for help; None is that of the script.
    """
    os.environ.setdefault("OPENBLAS_THREAD_TIMEOUT", "16")  # or NumPy's threads spin for 0.1 s after every product
    for thread in ("WORKER", "MAIN"):  # and OpenCV's after every call, which takes a twentieth of a job
        os.environ.setdefault(f"OPENCV_THREAD_POOL_ACTIVE_WAIT_{thread}", "0")
    from cli.streams import discard, protect_streams

    protect_streams()
    try:
        from cli.jobs.wildcards import windows_arguments
        from cli.main import cli

        if {"-h", "--help"}.isdisjoint(sys.argv):  # help is quicker without importing Pillow
            from image_core.device.own_process import configure_libraries

            configure_libraries()
        cli(list(windows_arguments(sys.argv[1:])) if os.name == "nt" else None, prog_name=name)
    except KeyboardInterrupt:  # during the imports, before click handles it in the same way
        sys.exit("\nAborted!")
    except Exception as error:
        from image_core.device.installation import complaint, damage

        said = complaint() or damage(error)
        if said is None or "--debug" in sys.argv:
            raise
        sys.exit(f"Error: this installation does not work ({type(error).__name__}): {said}")
    finally:
        try:
            print(end="", flush=True)
        except BrokenPipeError:  # reported already; Python would try again at its exit, and print the exception
            discard(1)
        if "triton" not in sys.modules:  # it would report each of its frozen objects as a leak
            gc.freeze()  # skips the last garbage collection, which takes most of a second with torch


if __name__ == "__main__":
    prefer_own_packages()
    run("osediff-video")
