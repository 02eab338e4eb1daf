"""Files for `barnabas apply`."""
