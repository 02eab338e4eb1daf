"""What the registry, Connect, SQL and the console have in common as processes. See docs/reference/services.md."""
