"""The roles of a member of the quorum, one class in each file.

A role holds only what has meaning in that role. `raft/quorum_state.py` swaps them.
"""
