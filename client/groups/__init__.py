"""A consumer's membership in a group. The consumer, the producer and the admin client use it.

The cores `classic_member` and `consumer_member` decide what to do next, one for each protocol. `assignors` has the
classic protocol's assignors. The shell is `session`, with `coordinator` and `committed`.
"""
