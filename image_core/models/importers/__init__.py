"""Convert published checkpoints to bundles."""
