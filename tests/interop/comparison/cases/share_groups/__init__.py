"""Cases of the members and the start offsets of share groups (KIP-932)."""
