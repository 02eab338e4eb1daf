"""The deliberate bugs themselves, in a module for each subject. `../table.py` lists them all."""
