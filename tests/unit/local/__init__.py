"""Clusters on this machine: their layout, their supervisor, services, and the container's node."""
