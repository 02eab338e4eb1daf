"""Tests of `barnabas.cli.kafka_tools`."""
