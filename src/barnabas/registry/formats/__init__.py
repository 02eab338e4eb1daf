"""The types of schemas: a module for each, which is imported with the first schema of its type."""
