"""Shares an application's tasks among its instances.

It is pure. `plan` decides, and `protocol` has the bytes that members and their leader exchange in a rebalance.
"""
