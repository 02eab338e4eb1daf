"""`barnabas produce` and `barnabas consume`: records as lines."""
