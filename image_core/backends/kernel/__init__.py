"""Convolve on a processor faster than torch does, in C of our own: see convolution.c."""
