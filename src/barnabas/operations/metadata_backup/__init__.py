"""Backs up the cluster's metadata from a controller's files, and restores it.

These operations take a directory instead of a client, because a restore is for a cluster that does not run. They block
while they read and write files.
"""
