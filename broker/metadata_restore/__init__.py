"""How replicas agree on a leader and a log after the controllers were restored from a backup.

The rules are here. `replicas/restored_metadata.py` applies them.
"""
