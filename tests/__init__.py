"""All tests, and what they stand on. Nothing outside this folder and bench/ imports it."""
