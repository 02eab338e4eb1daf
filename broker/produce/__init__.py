"""What Produce needs besides its partitions: joint writes, the wait for acks, producer ids and schema validation.

`handlers/records/produce.py` uses it. It writes to a log only through its partition.
"""
