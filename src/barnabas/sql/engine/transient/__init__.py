"""The queries whose rows go to a client: push queries, pull queries and PRINT.

Those that read topics (`push`, `printing`) join no group and make no topic, so no rebalance concerns them and nothing
is left to clean up. `pull` reads the state of persistent queries, which `routing` finds among the servers.
"""
