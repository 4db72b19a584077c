"""Download, convert, mix and read model weights."""
