"""What `--help` prints, and the manual repeats: usage, options in plain words, and examples."""
