"""Make samples of a user's own material: pairs of files, or good files with simulated sources."""
