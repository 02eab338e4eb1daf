"""Nodes of a schema registry beside a simulated cluster."""
