"""Compute on a graphics card that torch does not know, through Vulkan, by the package ncnn."""
