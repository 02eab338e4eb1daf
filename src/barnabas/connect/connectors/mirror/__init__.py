"""MirrorMaker 2's connectors: for records, for the offsets of groups, and for heartbeats.

Each task finds its own topics or groups by a hash of their names, so a new topic restarts no task.
"""
