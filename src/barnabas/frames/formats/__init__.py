"""Turns keys and values into Arrow arrays: a reader for each format, and the decoder that chooses among them."""
