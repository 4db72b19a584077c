"""Parse and patch the metadata formats of images and videos. What need not change keeps its bytes."""
