"""Judge from an image alone how much of the work of a model each of its places should get."""
