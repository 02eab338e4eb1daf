"""Brokers with several log directories: which one holds a replica, moves between them, and their return after a
failure.

It acts through the replica manager, and reports to the controller (KIP-113, KIP-858).
"""
