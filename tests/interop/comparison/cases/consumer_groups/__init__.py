"""Cases of the consumer group protocol (KIP-848)."""
