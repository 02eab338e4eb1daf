"""Client metrics (KIP-714): clients push their own metrics to a broker, which shows them on `/metrics`.

A client first asks which metrics to send, and then pushes them once per interval. `sessions` and `series` are cores:
they decide which requests are accepted, and which values are kept. `service` does the rest.
"""
