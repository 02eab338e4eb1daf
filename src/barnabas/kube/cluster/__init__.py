"""Kafka and KafkaNodePool: the nodes of a cluster, and how they roll and scale."""
