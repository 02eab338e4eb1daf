"""Users, ACLs and quotas: what they mean, and which of them can have no effect."""
