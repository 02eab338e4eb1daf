"""Ways to run the `barnabas` command: against a fake, against a cluster, and on a terminal."""
