"""Settings with Kafka's names: their definitions, and the files, variables and providers of their values."""
