"""`barnabas top`: a live view of a cluster.

`frame` turns two snapshots into the data to show (pure), `view` draws it, and `command` takes the snapshots. Only
`cli.main` imports this package, and only on demand.
"""
