"""Membership in a group. The consumer, the producer and the admin client use it.

The cores `classic_member` and `consumer_member` decide what a consumer does next, one for each protocol. Their shell is
`session`, with `requests` and `committed`. `assignors` has the classic protocol's built-in assignors. `assignor` is the
base class of the user's, and `assignor_runner` runs those.

`membership` is for groups that share something other than partitions. Its core is `opaque_member`, which has
`classic_core` in common with `classic_member`.
"""
