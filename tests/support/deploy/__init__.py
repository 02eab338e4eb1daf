"""The files under deploy/, carried out on one machine."""
