"""Disks and log directories that fail, return, fill up or are replaced."""
