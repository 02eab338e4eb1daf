"""The `barnabas` command, with a folder or a file for each noun. It parses, calls and prints. No other package imports
it.
"""
