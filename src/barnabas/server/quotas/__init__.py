"""Client quotas: which limit applies, and how long a client must pause. Pure.

`requests/throttling.py` applies them.
"""
