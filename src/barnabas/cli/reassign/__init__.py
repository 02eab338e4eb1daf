"""`barnabas reassign`: moves partitions to other brokers."""
