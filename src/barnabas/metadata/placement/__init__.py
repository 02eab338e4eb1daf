"""Which brokers get which replicas: for new partitions, and to even out a cluster. Pure."""
