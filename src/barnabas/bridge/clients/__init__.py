"""What the bridge holds for each caller: connections, a producer, schemas and consumer instances."""
