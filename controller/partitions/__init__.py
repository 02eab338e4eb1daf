"""Decisions on topics and partitions: creation, elections, the ISR and reassignments.

Pure. They read `state`, and return records.
"""
