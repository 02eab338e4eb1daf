"""Cases that write, read and delete records."""
