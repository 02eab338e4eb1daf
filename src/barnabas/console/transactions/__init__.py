"""The console's transactions: the list, one transactional id, the search for hanging ones, and aborts."""
