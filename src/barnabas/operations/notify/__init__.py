"""Notifications: several hosts run the doctor, and one of them posts each finding when it lasts and when it ends.

`settings` declares their settings, `rules` decides what a host posts, and `messages` words it (all pure). `topic` tells
the other hosts that this one works, `state_file` remembers, `webhook` posts, and `round` does one run.
"""
