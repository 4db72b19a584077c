"""Use neighbouring frames: optical flow, multi-frame super-resolution, and temporal consistency."""
