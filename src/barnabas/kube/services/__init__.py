"""The schema registry, the SQL servers and the console of a cluster."""
