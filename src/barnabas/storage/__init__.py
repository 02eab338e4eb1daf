"""Partitions' logs on disk, in Apache Kafka's own files, and the log directories that hold them.

Everything here is synchronous and reaches files only through a `Disk`, so that a simulation can substitute its own.
Appends and cached reads are meant for the event loop. Work that may wait for a disk (flush, recovery, cold reads) is
meant for a thread. It imports only `protocol`.
"""
