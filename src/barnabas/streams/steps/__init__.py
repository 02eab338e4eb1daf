"""The operators: each takes a batch of records, and forwards what it makes of them.

They are cores. They use stores and their context, and know neither the graph nor the task that they are part of.
"""
