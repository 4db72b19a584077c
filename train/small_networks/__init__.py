"""Teach the small networks beside the models: a light UNet, the fusion, and the finder of small print."""
