"""The follower's side of replication: one fetcher for each leader.

`replica_fetcher` is the core, and `replica_fetcher_task` its shell. `new_copies` replaces a log that cannot be
continued. The leader's side is in `partitions` and `fetch`.
"""
