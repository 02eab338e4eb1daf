"""The log cleaner, which keeps the last record of each key.

It reads and replaces the segments of one log, in a thread.
"""
