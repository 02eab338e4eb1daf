"""One pass over a cluster in the background, from which all lists and charts are made.

`sweep` is the task, and `rows` has what pages read. `brokers`, `topics` and `groups` send the requests and return
`facts`. `tally`, `lag` and `series` do the arithmetic, without I/O. It uses the client and the doctor, and no page.
"""
