"""The handlers for the members and the start offsets of share groups."""
