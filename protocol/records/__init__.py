"""Record batches: reading, writing, checking and compressing them, partly in C.

Pure, like all of `protocol`. The loops over a batch's records are in `_compiled.c`, and again in Python in
`pure_python.py`. Call them through `loops`, which chooses between the two. Compaction's loops are in `_key_table.c`
and `key_table.py`.
"""
