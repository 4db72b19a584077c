"""Read presets, and check a job once before its model is loaded: every front end calls `resolve_job`."""
