"""Run batches for every front end: find sources, name results, recognise finished work, plan, and run."""
