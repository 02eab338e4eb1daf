"""`barnabas balance`: evens out a cluster."""
