"""The broker: partitions and their replication, fetch sessions, request handlers, the process.

Imports `server`, `client.connection`, `storage`, `raft` and `metadata`. Only `cli` and `testing` import this package,
to start a broker.
"""
