"""`barnabas mirror`: links that copy another cluster, and the way from a copy to a cluster of its own."""
