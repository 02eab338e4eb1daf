"""`barnabas metadata`: reads, backs up and restores the metadata in a node's files."""
