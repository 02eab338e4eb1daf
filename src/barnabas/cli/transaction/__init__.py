"""`barnabas transaction`: transactions, and those that hang."""
