"""The `barnabas` command, with a folder for each noun.

`__main__` starts it, and `main` lists its commands. `arguments` reads what users type, `connection` reaches the
cluster, and `terminal` prints. Commands parse, call and print: the work is in `barnabas.operations` and
`barnabas.local`. It may import every package but `testing`, and no package imports it.
"""
