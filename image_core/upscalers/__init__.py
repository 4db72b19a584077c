"""Implement `Upscaler` for each kind of model, and load one by its name."""
