"""Kafka over HTTP, for any Kafka cluster: the routes of Strimzi's Bridge and Confluent's REST Proxy, pages and events.

`api/` has the routes, `reading/` the cursors and what feeds them, and `clients/` the Kafka clients of each caller.
"""
