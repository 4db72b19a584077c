"""The learned deinterlacer: a network corrects the lines that bwdif has interpolated."""
