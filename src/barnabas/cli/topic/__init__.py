"""`barnabas topic`: topics and their partitions."""
