"""`barnabas log`: the contents of a node's files. It only reads."""
