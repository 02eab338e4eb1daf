"""`barnabas apply` and `barnabas export`: topics, users, quotas, schemas and connectors in one file."""
