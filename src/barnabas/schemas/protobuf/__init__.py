"""Protobuf: its files, and messages as plain values."""
