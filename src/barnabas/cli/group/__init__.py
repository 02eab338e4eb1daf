"""`barnabas group`: consumer groups and their offsets."""
