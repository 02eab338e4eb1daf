"""The functions that give other results in ksqlDB's dialect. Each takes the place of the standard one of its name.

Stored queries run on these, so neither their results nor their states may change.
"""
