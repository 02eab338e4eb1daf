"""The replica manager: all replicas of this broker, and how changes of the metadata start and stop them.

It joins `partitions`, `logs` and `fetch`. Handlers find their partitions here.
"""
