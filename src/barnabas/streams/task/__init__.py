"""The core that runs one sub-topology on one partition.

It has no I/O, clock or await. The runtime, the test driver and the simulation all drive it.
"""
