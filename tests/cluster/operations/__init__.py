"""What an operator changes in a running cluster: replicas, listeners and settings."""
