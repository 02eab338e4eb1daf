"""The small HTTP server of nodes and of the registry, their router, and a node's pages.

It serves what others give it, and holds no state of the cluster.
"""
