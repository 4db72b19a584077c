"""Estimate optical flow, say where it holds, find duplicate frames, and warp."""
