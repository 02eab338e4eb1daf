"""Topics: the list, one topic with its tabs, and the actions that create, grow, trim and delete them.

The list, the partitions and the groups come from the sweep. The other tabs ask the cluster or the registry.
"""
