"""The Iceberg sink: it appends records to tables, or applies them as changes, each record exactly once."""
