"""A schema registry for any Kafka cluster, with the REST API and the `_schemas` topic of Confluent's registry.

For example, a producer registers the schema of its records. `decisions` chooses the id, `log` writes the decision to
`_schemas`, and every node of the registry replays it into its `state`. Consumers then ask any node for the schema with
that id.

It builds on `barnabas.client`, and on the HTTP, settings and process code of `barnabas.runtime`. It does not depend on
the broker's code.
"""
