"""Compute a picture between two others: flow, candidate motions, a network that chooses among them, and the warp."""
