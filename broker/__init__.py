"""The broker: it leads and follows partitions, coordinates groups and transactions, and answers clients.

`process` runs a broker, and `broker` starts and stops it. `context` is what all features stand on, and `parts` lists
them. Requests enter in `handlers`. The broker may use `server` and everything below it, but never `controller`.
"""
