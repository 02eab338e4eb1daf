"""The client library alone, against unkind brokers of every release of Apache Kafka since 2.1."""
