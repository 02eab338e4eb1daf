"""The command topic: every statement that has changed the catalog, with its plan, in the one order that counts.

`state` replays the records and is pure. `log` reads and writes the topic.
"""
