"""Serve the web UI, which previews and upscales videos and images. It uses the public API only."""
