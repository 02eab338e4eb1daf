"""Committed offsets, and those in open transactions. Pure."""
