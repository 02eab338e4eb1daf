"""What a node tells its operator: metrics, probes of its own health, and recurring warnings.

Other subpackages report to it. It changes nothing.
"""
