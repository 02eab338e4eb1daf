"""Streams groups (KIP-1071): the coordinator assigns the tasks of a Kafka Streams application.

`groups.StreamsGroups` is the entrance. The machine imports it when it meets the first streams group, and imports only
`deadline_kinds` before that.
"""
