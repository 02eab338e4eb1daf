"""The log manager: all logs of a broker, in all its log directories.

It finds, loads, creates, moves and deletes logs. It may use every other subpackage of `storage`.
"""
