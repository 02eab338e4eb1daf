"""Tools for tests of the wire protocol."""
