"""What a node tells its operator: metrics, probes of its own health, and recurring warnings.

Other rooms report to it. It changes nothing.
"""
