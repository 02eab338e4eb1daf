"""What topics, users, links and services share: rights of namespaces, owners, batches, Secrets and Deployments."""
