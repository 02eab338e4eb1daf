"""The steps of joins: a stream with a table, two streams in a window, and two tables by key or by foreign key.

They give Kafka Streams' results, in its order and with its timestamps.
"""
