"""`barnabas dev`: a whole cluster under one directory, each node a process of its own.

`layout` says where the files are, and `ownership` locks the directory. `processes` forks the nodes, and `supervisor`
watches them. `control` lets another shell act on a node. `probe` asks the nodes for their status, and `screen` shows
it. `run` puts these parts together for `command`. `barnabas.testing` builds on the same parts.
"""
