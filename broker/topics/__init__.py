"""Topics that the broker creates when they are first needed, and the errors for those that do not exist.

It asks the controller through `channels`, and decides nothing itself.
"""
