"""The follower's side of replication: one fetcher for each leader.

`replica_fetcher` is the core, and `replica_fetcher_task` its shell. The leader's side is in `partitions` and `fetch`.
"""
