"""Build batches, previews, inspection, benchmarks and clusters on single jobs."""
