"""`barnabas cluster`, `config`, `disk`, `features` and `quorum`: the cluster as a whole."""
