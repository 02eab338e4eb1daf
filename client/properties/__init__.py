"""Reads the security settings in the properties files of Kafka's clients, Java's or librdkafka's."""
