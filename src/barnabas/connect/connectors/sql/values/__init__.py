"""The way of a value from a record into a column, where it arrives exactly or not at all. Pure."""
