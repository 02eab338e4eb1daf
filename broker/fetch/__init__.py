"""The serving of Fetch requests: sessions, the wait for enough bytes, the choice of a replica, and throttles.

It reads partitions for consumers and followers. `handlers/records/fetch.py` uses it.
"""
