"""The SQL source and sink for PostgreSQL, MariaDB and SQLite. They stand for Confluent's JDBC connectors.

SQLAlchemy writes the statements and quotes every name. Values are always parameters.
"""
