"""The share consumer, which takes records from a share group as from a work queue (KIP-932).

The cores are `acquiring`, `leases`, `member`, `pace` and `session`. `tasks` drives them, and `taking` hands records to
the user. It may use the cluster and its connections, and nothing of the other clients.
"""
