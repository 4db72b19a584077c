"""Restore folders of videos and photographs, with settings that are chosen for each file."""
