"""Share groups on running brokers."""
