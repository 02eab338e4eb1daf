"""What Produce needs besides its partitions: the wait for acks, producer ids and schema validation.

`handlers/records/produce.py` uses it. It writes no log itself.
"""
