"""What all commands show alike: tables, JSON, progress and errors, and their standard input and output."""
