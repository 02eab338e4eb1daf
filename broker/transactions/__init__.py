"""Transactions between brokers: coordinators send markers, and partition leaders verify producers (KIP-890).

The coordinator's decisions are in `replicated/transactions`, which runs in `coordinators`.
"""
