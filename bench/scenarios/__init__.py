"""Benchmarks that need clusters of their own: starts, failures, many partitions, groups, moves, the registry.

Each takes a contender and adds its figures. They may use `servers`, `workloads` and the warm-up.
"""
