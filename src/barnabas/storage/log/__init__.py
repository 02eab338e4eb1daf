"""One partition's log: appends and their validation, reads, leader epochs, retention, and recovery after a crash.

It stands on `segments` and `producers`. The metadata log is such a log too.
"""
