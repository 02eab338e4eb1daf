"""Record batches: reading, writing, checking and compressing them, with one small compiled module.

Pure, like all of `protocol`. The loops over a batch's records are in `_compiled.c`, and again in Python in
`pure_python.py`. Call them through `loops`, which chooses between the two.
"""
