"""Estimate from an image alone how strongly each region should be restored."""
