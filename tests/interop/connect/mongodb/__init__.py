"""Change capture from real replica sets of MongoDB."""
