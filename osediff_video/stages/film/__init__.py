"""Repair what changes from frame to frame in old film and handheld video: flicker, dirt and shake."""
