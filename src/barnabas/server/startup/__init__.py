"""What happens before a node serves: formatting its directories, and checking its settings and its place in the quorum.

It may use every other subpackage of `server`.
"""
