"""Compute networks by other means than eager PyTorch: C kernels, Vulkan, torch.compile."""
