"""Other operating systems, imitated on Linux."""
