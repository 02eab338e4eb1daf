"""Schema registries in memory, and schemas to give them."""
