"""Convert the jobs and presets that earlier releases stored to today's form."""
