"""Run a single-image model, such as the OSEDiff generator, on batches of frames."""
