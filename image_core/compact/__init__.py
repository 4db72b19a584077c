"""Define the compact network of `lite-x2`, which doubles a frame on its own YUV planes in one pass."""
