"""Drawn requests for several nodes at once, which must respond and store alike."""
