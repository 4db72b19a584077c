"""The compact network of `lite-x2`, which doubles a frame on its own YUV planes in one pass.

definition   shape.py, network.py, step.py (the recurrence), estimator.py and patches.py (for the controls)
loading      weights.py, upscaler.py; export.py writes a bundle
backends     on_kernel.py, on_torch.py; doubler.py is their interface, and rgb.py adapts it to images
"""
