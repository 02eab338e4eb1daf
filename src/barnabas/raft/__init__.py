"""The metadata quorum as a pure state machine: election, replication and the voter set (KIP-595, KIP-853, KIP-996).

`node.RaftNode` is the core: `step(event, now)`, `ready()`, `advance(ready)`, `next_deadline()`. It does no I/O and
reads no clock; `barnabas.server.quorum.driver` drives it over sockets and files, the simulation over an event queue. It
imports only `barnabas.protocol`. `server` and the layers above it may import this package. Nothing is re-exported here.

Each role is a class in its own file: unattached, follower, prospective, candidate, leader, resigned, observer.
"""
