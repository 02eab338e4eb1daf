"""The kinds KafkaConnect and KafkaConnector."""
