"""The broker: it leads and follows partitions, coordinates groups and transactions, and answers clients.

`process` runs a broker, `assembly` puts its rooms together, and `broker` starts and stops them. Requests enter in
`handlers`. The broker may use `server` and everything below it, but never `controller`.
"""
