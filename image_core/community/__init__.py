"""Obtain and run single-image models that others trained: the catalogue, its downloads, spandrel and ONNX."""
