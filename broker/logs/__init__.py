"""Disk work on the broker's logs: loading, flushing, moving their starts, deleting, and watching free space.

These are the shells around `storage`. Work that may wait for a disk runs in threads.
"""
