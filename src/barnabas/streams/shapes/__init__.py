"""What the data in stores and repartition topics looks like, and whether edited code still reads it as it was meant.

Nothing here does I/O. `runtime.checks.edits` keeps the shapes in the status topic.
"""
