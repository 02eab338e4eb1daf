"""The console's brokers: their disks and settings, the quorum, and the actions that move partitions between them."""
