"""One replica of a partition: leader or follower, the ISR, the high watermark, and the requests that wait for it.

A partition uses its own log, and tells the controller of changes through `channels`. It knows no other partition.
"""
