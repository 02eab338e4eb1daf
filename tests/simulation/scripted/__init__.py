"""Runs in which a script says what happens, each for one situation that random faults rarely bring about."""
