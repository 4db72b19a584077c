"""Run a single-image model on anchor frames, and carry its detail to the others."""
