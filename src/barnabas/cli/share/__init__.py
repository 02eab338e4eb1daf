"""`barnabas share`: share groups, which are work queues, and their offsets."""
