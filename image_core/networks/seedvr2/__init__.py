"""The networks of SeedVR2-3B. Wang et al., "SeedVR2: One-Step Video Restoration", https://arxiv.org/abs/2506.05301."""
