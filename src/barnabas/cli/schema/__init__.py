"""`barnabas schema`: the schemas of a registry."""
