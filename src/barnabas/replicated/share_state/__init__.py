"""The share coordinator: which records of a partition a share group has finished, and how often it got the others.

The leader of a partition hands out its records, and keeps their locks in memory. It stores here what must outlive it.
Imports only `barnabas.protocol`, `barnabas.metadata` and the runtime.
"""
