"""The group coordinator's machine: members, rebalances and committed offsets.

`machine.GroupCoordinator` handles the groups of one partition of `__consumer_offsets`. It is pure, runs in a shard, and
handlers call it.
"""
