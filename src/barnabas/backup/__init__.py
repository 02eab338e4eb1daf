"""Backups of a running cluster in a bucket or a folder: `barnabas backup`.

`format.py` defines what is stored, and `store.py` reads it. `saving/` adds points, and `restoring/` brings one back.
The backup of a controller's files is in `operations/metadata_backup/`.
"""
