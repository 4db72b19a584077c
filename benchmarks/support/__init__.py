"""Hold what several benchmarks share. Nothing here is a script."""
