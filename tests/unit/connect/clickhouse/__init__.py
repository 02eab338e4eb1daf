"""Of the ClickHouse sink."""
