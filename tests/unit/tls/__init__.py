"""Tests of TLS between clients and nodes."""
