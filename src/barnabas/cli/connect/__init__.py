"""`barnabas connect`, which runs a worker, and `barnabas connector`, which asks one."""
