"""Nodes are killed and disks fail, and nothing that was acknowledged is lost."""
