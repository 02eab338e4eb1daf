"""`barnabas dev`: its options, its live table, and `--detach`. `barnabas.local` runs the cluster."""
