"""The upsert mode, in which a table has the last row of each key.

A commit adds the new rows, and position deletes for the rows that they replace. Equality deletes would need no index,
but pyiceberg refuses to read a table that has one. Its own upsert rewrites each file that has a changed row.
"""
