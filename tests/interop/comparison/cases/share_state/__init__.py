"""Cases about the share coordinator."""
