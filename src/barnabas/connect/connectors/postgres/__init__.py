"""The source of PostgreSQL's changes, which stands for Debezium's connector.

`source.py` is the task. It reads a `snapshot`, and then the `stream` of a replication `slot`. These four,
`publication`, `catalog` and `connection` talk to the server. The rest is pure: `pgoutput` decodes the stream, `types/`
reads values, `events/` makes records, and `position` says how far they go.
"""
