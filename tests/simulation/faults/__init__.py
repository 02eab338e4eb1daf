"""What goes wrong in a run. `schedule.py` draws the faults, and each other module has those of one kind."""
