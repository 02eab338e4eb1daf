"""Files: the `Disk` interface, the real disk behind it, and the small files of a log directory.

No other subpackage touches the operating system's files.
"""
