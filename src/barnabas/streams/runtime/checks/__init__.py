"""Asks the cluster at each start whether an application can go on with what it has stored."""
