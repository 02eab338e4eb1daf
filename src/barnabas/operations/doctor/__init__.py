"""The doctor: what is wrong with a cluster, and what to do.

`diagnosis` is the entry. `examine` collects the data. `partitions`, `placement`, `nodes`, `settings`, `security` and
`quorum` check it, and `causes` groups the findings by cause (all pure functions). It changes nothing in the cluster.
`metric_pages` fetches metrics, and `metric_readings` judges them by `metric_rules`.
"""
