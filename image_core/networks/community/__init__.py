"""Read and run single-image models that others trained, through spandrel or ONNX, and list those in the catalogue."""
