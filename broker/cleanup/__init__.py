"""Regular work on all logs: retention, compaction and checkpoints.

It chooses when and which log. `storage` has the rules, and changes the files.
"""
