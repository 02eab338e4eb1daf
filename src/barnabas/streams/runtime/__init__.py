"""Runs a streams application against a cluster.

`instance` puts one process together. Its main loop is `processor`, the shell of the core `cycle`: it reads through
`intake`, and commits through `writer`. `group` learns which tasks the process has, and `roster` prepares them, with
`stores`, `restorer` and `global_tables`. `hosting` fits all this into the user's kind of program.

All of it runs on trio, except tasks and stores: only the worker's thread (`environment`) calls those.
"""
