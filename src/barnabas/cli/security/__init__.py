"""`barnabas acl`, `user`, `token` and `quota`: who may log in, do what, and use how much."""
