"""Nodes as processes: how they start, what they serve, and how they take bad input."""
