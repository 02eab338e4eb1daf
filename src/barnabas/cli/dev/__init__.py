"""`barnabas dev` and its verbs. `barnabas.local` runs the cluster."""
