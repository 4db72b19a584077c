"""Check a job once, before its model is loaded. Every command, the web UI and the API call `resolve_job`."""
