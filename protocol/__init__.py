"""The wire: primitive types, message classes, codec, framing, errors, and record batches in `records`.

Pure: no I/O, no clock, no randomness. Any module may import it. It imports no other part of Barnabas. Nothing is
re-exported here, so that importing the package costs nothing: import the modules that you need.
"""
