"""The shell of Raft: the metadata log and its snapshots on disk, and the quorum's requests on the wire.

The rules are in `raft`. Controllers run it as voters, and brokers as observers.
"""
