"""Tiered storage: what the brokers have uploaded, what a bucket holds, whether it is whole, and restores from it.

Only a restore writes to a bucket, and only below the folder of the topic that it has created.
"""
