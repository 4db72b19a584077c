"""Find the files that belong to a video or a photograph, adapt them to its result, and place them beside it."""
