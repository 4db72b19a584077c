"""Resample and change pictures as YUV planes."""
