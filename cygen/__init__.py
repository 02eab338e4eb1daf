"""Translates the definitions that are marked `@compiled` into one Cython module. `setup.py` calls it."""
