"""Change capture for MySQL and MariaDB, with Debezium's settings and events.

The snapshot and the binlog both give a row as one text for each column, in PostgreSQL's spelling, which the sinks know.
"""
