"""Kafka Connect's REST API, on Starlette: the routes, their JSON, and who may call them.

It asks the herder for everything, and has no state of its own.
"""
