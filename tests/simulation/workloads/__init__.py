"""The clients of a simulated cluster.

`clients.py` starts and ends them, and each other module has those of one kind.
"""
