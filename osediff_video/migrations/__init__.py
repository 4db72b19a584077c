"""Convert what earlier releases stored of a job to today's form. `jobs.py` is the entry point."""
