"""Share groups (KIP-932): members, their assignments, and which partitions have state in the share coordinator.

Pure. The records themselves are locked and acknowledged at the partitions' leaders, not here.
"""
