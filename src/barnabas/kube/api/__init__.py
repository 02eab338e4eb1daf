"""The Kubernetes API: requests, watches, caches and the lease."""
