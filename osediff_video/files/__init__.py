"""Name results, check where they may be written, and put them in place."""
