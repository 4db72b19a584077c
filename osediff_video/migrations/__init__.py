"""Keep the programs, unfinished jobs and finished results of earlier releases working.

These modules translate stored values and know nothing of jobs. tests/test_walls.py lists who may import them.
"""
