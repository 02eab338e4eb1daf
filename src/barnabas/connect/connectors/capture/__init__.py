"""What the sources of change events share: all that is not about one database's log or catalog.

A database gives a `dialect`, and `definitions` of its tables. `envelopes` then makes Debezium's records of its rows.
"""
