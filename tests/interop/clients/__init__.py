"""Clients in Java, Go, Node and Python do the same things with Barnabas."""
