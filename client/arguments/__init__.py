"""Turns what users pass to a client into the one form that the client works with, or says what is wrong with it.

`describe_topics("orders")` becomes `describe_topics(["orders"])`, and `linger="5"` raises a ConfigurationError that
names `linger`. `checked` applies the `table`, which has a rule for each type of argument. The rules are made from
`rules` (Python's types) and `nouns` (Kafka's). `records` checks what is sent, which must be faster than that.
"""
