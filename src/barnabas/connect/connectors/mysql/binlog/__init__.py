"""The binary log: its events, transactions and rows."""
