"""Handlers of the requests about groups and their offsets. They pass each request to its group's coordinator."""
