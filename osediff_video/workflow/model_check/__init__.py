"""Check that a model gives a plausible picture on this machine: `models verify --run`."""
