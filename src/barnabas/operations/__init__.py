"""What an administrator does to a cluster, as functions that take a client and return data.

The commands call them, and so may any program: `api` has the public names. Nothing here prints or asks. A long
operation tells of its progress through a callback (`events`), and a refusal is an `OperationError` (`errors`).
Operations use the client; the doctor and the backups also read the nodes' settings and file formats. They never import
`cli`, typer or rich.
"""
