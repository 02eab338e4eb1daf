"""`barnabas size`: how large a cluster must be. It needs no cluster."""
