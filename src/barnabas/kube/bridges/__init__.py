"""KafkaBridge: the HTTP bridge, for any Kafka cluster."""
