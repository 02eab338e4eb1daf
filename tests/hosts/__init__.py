"""A cluster on network namespaces as hosts, which fail in several ways. It needs root."""
