"""`barnabas doctor`: what is wrong with a cluster, and what to do.

`examine` collects the data. `partitions`, `placement`, `nodes`, `settings`, `security` and `quorum` check it, and
`causes` groups the findings by cause (all pure functions). `command` prints the result. Only `cli.main` imports this
package, and only on demand.
"""
