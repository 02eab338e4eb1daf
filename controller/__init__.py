"""The controller, which decides every change of the cluster's metadata, and its process.

`controller.Controller` is the core, a replicated machine for `replicated.runtime`. Each subject has a file, whose
handlers decide and change nothing. `driver` and `process` are the shell. May be imported by the CLI and testing.
"""
