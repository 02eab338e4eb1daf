"""The pages on users, ACLs and quotas, which also say whether a user may do something, and why."""
