"""Runs SQL on a real cluster, for a server or inside the shell.

`engine` is what callers use. `statements/` carries out each kind of statement, as the user who sent it (`users`).
Statements that change the catalog go to the command topic (`commands/`), and every server then makes its
`persistent/` queries match that. `transient/` has the queries whose rows go to a client.
"""
