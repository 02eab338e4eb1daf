"""Change capture from MongoDB, with the settings and events of Debezium's connector."""
