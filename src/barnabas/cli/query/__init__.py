"""`barnabas query`: standard SQL on what topics hold now."""
