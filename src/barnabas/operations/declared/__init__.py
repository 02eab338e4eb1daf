"""Makes topics, users, quotas, schemas and connectors as declared, for `barnabas apply` and the operator."""
