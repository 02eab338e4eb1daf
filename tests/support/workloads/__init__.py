"""Clients that work on a real cluster while a test disturbs it, and the checks of what they were told."""
