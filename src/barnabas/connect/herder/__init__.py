"""Decides which connectors and tasks exist, and on which worker each runs.

All state is in two logs, of configs and of statuses: topics in Kafka Connect's formats, or for a standalone worker
memory. Workers speak only to the brokers, never to each other. `assignment`, `config_state`, `decisions` and `statuses`
are cores. It may import `runtime`, and knows nothing of HTTP.
"""
