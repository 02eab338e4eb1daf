"""`barnabas completion`: the shell scripts, and the code that finds completions.

`scripts` has the shell side. `words` finds the candidates for the last word of a command line (pure). `command` has the
options and asks the cluster for names. Only `cli.main` imports this package, and only on demand.
"""
