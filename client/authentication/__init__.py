"""A client's logins with SASL, and the places where their credentials come from.

It needs only an open connection. Nodes log in to each other with it too.
"""
