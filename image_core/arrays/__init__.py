"""Compute on planes and images wherever they are: NumPy arrays on the host, and tensors on a GPU."""
