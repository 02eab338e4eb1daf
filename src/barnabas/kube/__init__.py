"""The Kubernetes operator: clusters, topics, users, connectors and mirror links as resources."""
