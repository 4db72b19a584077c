"""Retired: training in slices."""

if __name__ == "__main__":
    raise SystemExit("error: slices are retired; copy the run folder, and use osediff-video train --minutes N there")
