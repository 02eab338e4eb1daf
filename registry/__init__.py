"""A schema registry for any Kafka cluster, with the REST API and the `_schemas` topic of Confluent's registry.

For example, a producer registers the schema of its records. The core chooses the id, `log_writer` writes the decision
to `_schemas`, and every node of the registry replays it. Consumers then ask any node for the schema with that id.

    subjects, records, state    the registry's state, changed only by replaying the records of `_schemas`
    registration, deletion, settings_changes     decide: state and request in, records and answer out
    search, traits, contracts   find a schema in any spelling, and pass its metadata and rules on
    compatibility, formats      compatibility checks, with a module for each schema type
    long_work, workers          parse and compare long schemas in threads
    log_reader, log_writer      read `_schemas`, and write one decision at a time from any node
    routes, permissions         the supported requests, and who may make them
    rest, process               the API over HTTP, and the daemon

It builds on `barnabas.client`, and on the HTTP, settings and process code of `barnabas.server`. It does not depend on
the broker's code.
"""
