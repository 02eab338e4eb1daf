"""How far event time has come in a task's inputs: who writes them (`writers`), and how far those are (`survey`).

These are cores. docs/internals/watermark.md has the design.
"""
