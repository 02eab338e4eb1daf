"""The registry's rules: state and request in, records and answer out. Pure."""
