"""Barnabas beside Apache Kafka, its tools, and clients in other languages."""
