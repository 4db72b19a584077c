"""Read and write video files with PyAV."""
