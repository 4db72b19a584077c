"""Check a job and plan its output before any work, and read presets."""
