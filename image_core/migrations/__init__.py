"""Keep programs and unfinished jobs of earlier releases working. Imported only where those enter."""
