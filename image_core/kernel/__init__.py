"""Convolve on a CPU faster than torch does, in C of our own: see convolution.c."""
