"""Hosts with several brokers."""
