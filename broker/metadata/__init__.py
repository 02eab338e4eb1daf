"""The broker's copy of the cluster's metadata, and what it tells clients about brokers and leaders.

`observer` fetches the metadata log, `loader` builds images from it, and `cache` holds the newest one. It changes no
replica.
"""
