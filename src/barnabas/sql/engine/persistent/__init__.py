"""Persistent queries. Each is a streams application, of which every server runs one instance.

`supervisor` makes the instances match the command topic, `applications` turns a stored plan into one, and `cleanup`
removes what a terminated query has left.
"""
