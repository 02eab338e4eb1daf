"""Cases of transactions."""
