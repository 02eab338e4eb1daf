"""Cases about connections, topics, settings, users and the quorum."""
