"""The `barnabas` command and the programs with Apache Kafka's names, against real clusters."""
