"""Run the command line, from the console scripts and as `python -m osediff_video`."""

from importlib import import_module

from osediff_video.search_path import prefer_own_packages


def run(name: str | None = None) -> None:
    """Run what was typed. name: of the program, for help; None is that of the script."""
    prefer_own_packages()
    import_module("cli.__main__").run(name)


if __name__ == "__main__":
    run("osediff-video")
