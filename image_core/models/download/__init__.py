"""Download published models, and install them as bundles."""
