"""Clusters and clients on network namespaces, for `make hosts`."""
