"""The Iceberg sink: it appends records to tables through pyiceberg, each record exactly once."""
