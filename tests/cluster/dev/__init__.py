"""`barnabas dev`, as its user sees it."""
