"""The `barnabas` command, with one file for each noun. It sits above every package but `testing`, and none of those
packages imports it.
"""
