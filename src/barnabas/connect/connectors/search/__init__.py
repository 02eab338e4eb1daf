"""The sink for Elasticsearch and OpenSearch. It stands for Confluent's Elasticsearch connector."""
