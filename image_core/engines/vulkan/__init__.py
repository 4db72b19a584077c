"""Compute on a GPU that torch does not know, through Vulkan, by the package ncnn."""
