"""Where source offsets are kept, in Kafka's formats: a topic, or a standalone worker's file."""
