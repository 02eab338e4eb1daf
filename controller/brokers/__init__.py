"""Decisions on brokers: registration, fencing, controlled shutdown and failed log directories.

Pure. They read `state`, and use `partitions` for the elections that follow.
"""
