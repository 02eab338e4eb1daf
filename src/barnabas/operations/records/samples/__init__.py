"""Values that fit a schema, as the JSON that a person would type. Cores, a file for each format."""
