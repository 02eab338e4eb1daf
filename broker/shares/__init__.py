"""Share groups at a partition's leader: locks on records, acknowledgements, share sessions and dead letters.

`ledger.py` and `sessions.py` are pure cores. The other files read the replicas, and keep the ledgers' state with the
share coordinator. `handlers/shares/` uses them.
"""
