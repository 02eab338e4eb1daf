"""The kind KafkaUser."""
