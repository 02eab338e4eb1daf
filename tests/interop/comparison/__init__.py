"""The same requests go to Apache Kafka and to Barnabas, and the answers must agree."""
