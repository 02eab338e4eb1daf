"""The copy equals the source: drawn tables go through Connect, and other programs read both ends."""
