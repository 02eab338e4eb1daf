"""`barnabas perf`: measures a cluster's speed with the trio client, which does all the work in this one process.

`measures` counts and times (pure). `loads` produces and consumes, `view` prints the results, and `command` has the
options. Only `cli.main` imports this package, and only on demand.
"""
