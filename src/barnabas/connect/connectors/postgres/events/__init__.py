"""Makes Debezium's records from rows and from the messages of the stream. No I/O but for warnings in the log."""
