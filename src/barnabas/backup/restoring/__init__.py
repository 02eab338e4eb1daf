"""Brings a point of a backup into a cluster: `barnabas backup restore`.

The command serves the point as the source of a temporary mirror link. The brokers copy the batches with their offsets,
and a failover aborts the open transactions and makes the logs forget the old producers.

`plan.py`, `borrowing.py`, `schemas.py`, `settings.py`, `services.py` and `batches.py` decide, and are pure.
`planning.py` gathers their facts from the cluster, and `reading.py` from the backup.
`listener.py` and `source.py` serve the brokers, and `restore.py` and `groups.py` carry out the plan.
"""
