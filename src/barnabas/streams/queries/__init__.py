"""Queries on the committed state of a running application, from any of its instances.

`handle` is what the user calls, from any thread or event loop. `router` finds the owners of the partitions and asks
them, on the instance's own loop. `questions` reads the stores, and `channel` carries questions between instances.
This module imports none of them, so an application without a listener does not load the HTTP server.
"""
