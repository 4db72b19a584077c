"""Repair the faults of analogue video: chroma delay, dot crawl and rainbows."""
