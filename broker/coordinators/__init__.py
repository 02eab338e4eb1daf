"""Runs the group, transaction and share coordinators on the partitions of their internal topics.

For example, group "billing" belongs to partition 12 of `__consumer_offsets`. The broker that leads this partition has a
`Shard` for it: a replicated machine (`barnabas.replicated`), the partition as its log, and the loading that brings the
machine up when leadership begins. A shard lives for one leader epoch.

The machines' decisions are pure code in `replicated`. Everything that waits, reads or writes is here.
"""
