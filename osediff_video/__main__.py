"""Run the command line as `python -m osediff_video`."""

import runpy

if __name__ == "__main__":
    runpy.run_module("cli", run_name="__main__", alter_sys=True)  # not an import: the library does not depend on cli
