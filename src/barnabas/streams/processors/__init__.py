"""Steps that users write themselves: the `Processor` class, its stores and its timers.

`step.py` runs a processor in a task. Nothing here has I/O or a clock.
"""
