"""One partition's log on disk, in Apache Kafka's own files, and the log directories that hold the partitions.

Everything here is synchronous and reaches files only through a `Disk` (`disk.py`), so that a simulation can substitute
its own. Raft's metadata log and the broker's partitions are built on `log.py`. `log_manager.py` manages a node's
directories. Appends and cached reads are meant for the event loop. Work that may wait for a disk (flush, recovery, cold
reads) is meant for a thread.

The shells of raft and the broker, the controller, the server and the cli may import this package. It imports only
`protocol`.
"""
