"""The programs of Apache Kafka's `bin` folder, for scripts that call them. The container image has them."""
