"""Change events, for all that write, transform or apply them. Pure."""
