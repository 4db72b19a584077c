"""Convert the jobs, results and presets that earlier releases stored to the current form."""
