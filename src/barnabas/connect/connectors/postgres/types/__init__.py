"""Turns the text of PostgreSQL's values into Debezium's forms. Pure.

The text is that of a session with the settings in `connection.py`: ISO dates in UTC, ISO intervals and hex bytes.
"""
