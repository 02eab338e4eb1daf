"""SQL on streams: ksqlDB's dialect and REST API, on `barnabas.streams`, for any Kafka cluster."""
