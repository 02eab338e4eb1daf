"""Scripted runs in which an operator changes the disks of a cluster, or the list of its brokers."""
