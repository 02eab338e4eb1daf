"""Reassignment plans: how they are made, read, started, watched and cancelled.

`moves` is the entry, and `plan` has the file format of `kafka-reassign-partitions`. It uses the client, and the planner
in `metadata/placement/`.
"""
