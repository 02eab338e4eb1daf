"""The transaction coordinator's machine: which producer may use a transactional id, and how its transactions end.

`machine.TransactionCoordinator` runs in a shard, and handlers call it. The other modules are its parts:

    metadata                                the state of one transactional id, its transitions, and its record
    init_producer_id, partitions, ending    the decisions on requests
    marker_queue                            the markers to send; `broker.shards.marker_sender` sends them
"""
