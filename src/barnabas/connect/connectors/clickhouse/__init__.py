"""The sink for ClickHouse."""
